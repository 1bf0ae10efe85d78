/**
 * Stores the replaced document versions that open snapshots may still read. Each version is stored once, regardless of
 * the number of snapshots. Nothing is stored while no snapshot is open. When a snapshot closes, versions that the
 * oldest remaining snapshot cannot need are dropped.
 */
import type { Change } from '../values/doc.ts';

export type Versions = Readonly<{
  /** Opens a snapshot of the current state. */
  open(): OpenSnapshot;
  /** Records the changes of one commit. */
  record(changes: readonly Change[]): void;
  kept(): number;
}>;

export type OpenSnapshot = Readonly<{
  /**
   * Returns the document's first change since the snapshot was taken. Its `before` is the version that the snapshot
   * shows.
   */
  changeOf(name: string): Change | undefined;
  /** Returns the first change of every document that has changed since the snapshot was taken. */
  changes(): Iterable<Change>;
  close(): void;
}>;

type Version = Readonly<{ number: number; change: Change }>;

export function versions(): Versions {
  const openSnapshots = new Map<object, number>();
  const versionsByName = new Map<string, Version[]>();
  /** Oldest first. */
  let versionLog: Version[] = [];
  let commitNumber = 0;

  const firstChangeSince = (name: string, snapshotNumber: number): Change | undefined =>
    versionsByName.get(name)?.find((version) => version.number > snapshotNumber)?.change;

  function pruneVersions(): void {
    // Snapshots are opened in the order of their numbers, so the first is the oldest.
    const [oldestSnapshotNumber = Number.POSITIVE_INFINITY] = openSnapshots.values();
    const firstNeededIndex = versionLog.findIndex((version) => version.number > oldestSnapshotNumber);
    const dropCount = firstNeededIndex === -1 ? versionLog.length : firstNeededIndex;
    for (const { change } of versionLog.slice(0, dropCount)) {
      const name = change.name.full;
      const remainingVersions = versionsByName.get(name)?.slice(1) ?? [];
      if (remainingVersions.length === 0) versionsByName.delete(name);
      else versionsByName.set(name, remainingVersions);
    }
    versionLog = versionLog.slice(dropCount);
  }

  return {
    open() {
      const snapshotToken = {};
      const snapshotNumber = commitNumber;
      openSnapshots.set(snapshotToken, snapshotNumber);
      return {
        changeOf: (name) => firstChangeSince(name, snapshotNumber),
        *changes() {
          for (const name of versionsByName.keys()) {
            const change = firstChangeSince(name, snapshotNumber);
            if (change !== undefined) yield change;
          }
        },
        close() {
          const [oldestToken] = openSnapshots.keys();
          if (openSnapshots.delete(snapshotToken) && oldestToken === snapshotToken) pruneVersions();
        },
      };
    },
    record(changes) {
      commitNumber += 1;
      if (openSnapshots.size === 0) return;
      for (const change of changes) {
        const version = { number: commitNumber, change };
        const documentVersions = versionsByName.get(change.name.full);
        if (documentVersions === undefined) versionsByName.set(change.name.full, [version]);
        else documentVersions.push(version);
        versionLog.push(version);
      }
    },
    kept: () => versionLog.length,
  };
}
