/**
 * Notifies listeners of commits. A commit only records its changes, and listeners are notified later in batches, so
 * their number does not slow a commit. Changes accumulate, so a late listener is notified once and then reads the
 * latest committed state.
 */
import type { Change, Doc } from '../values/doc.ts';
import type { DocumentName } from '../values/names.ts';
import type { Scope } from '../query/query.ts';
import { collectionOf, isOneCollection, isPathInScope } from '../query/query-run.ts';

/** A changed document, with its version before the first change that has not been reported yet. */
export type ChangedDocument = Readonly<{ name: DocumentName; before: Doc | undefined }>;

export type WatchTarget = Readonly<{ documents: ReadonlySet<string> } | { scope: Scope }>;

export type Watcher = Readonly<{
  /** Returns and clears the accumulated changes, keyed by full name. Undefined means that anything may have changed. */
  take(): ReadonlyMap<string, ChangedDocument> | undefined;
  /** Returns whether any changes have accumulated since the last call to `take`. */
  isTouched(): boolean;
  end(): void;
}>;

export type ChangeFeed = Readonly<{
  changed(changes: readonly Change[]): void;
  /** Reports that all documents were removed. */
  cleared(): void;
  /**
   * Calls `notify` asynchronously after a matching change. If several watchers share one `notify` function, it is
   * called only once.
   */
  watch(watchTarget: WatchTarget, notify: () => void): Watcher;
  /** Distributes the pending changes to the watchers, so that `isTouched` reflects every commit so far. */
  settle(): void;
  watched(): number;
}>;

/** The maximum number of notifications per event loop turn. */
const MAX_NOTIFICATIONS_PER_TURN = 32;

type WatcherEntry = {
  readonly interest: WatchTarget;
  readonly notify: () => void;
  touched: Map<string, ChangedDocument>;
  isEverythingChanged: boolean;
};

export function createChangeFeed(): ChangeFeed {
  const watcherEntries = new Set<WatcherEntry>();
  const watchersByKey = new Map<string, Set<WatcherEntry>>();
  /** Watchers of more than one collection. Each is checked against every change. */
  const multiCollectionWatchers = new Set<WatcherEntry>();
  let pendingChanges = new Map<string, ChangedDocument>();
  const pendingNotifications = new Set<() => void>();
  let isScheduled = false;

  function scheduleNotifications(): void {
    if (isScheduled) return;
    isScheduled = true;
    setImmediate(() => {
      isScheduled = false;
      distributeChanges();
      let notifiedCount = 0;
      for (const notify of pendingNotifications) {
        if (++notifiedCount > MAX_NOTIFICATIONS_PER_TURN) break;
        pendingNotifications.delete(notify);
        notify();
      }
      if (pendingNotifications.size > 0) scheduleNotifications();
    });
  }

  function distributeChanges(): void {
    const changedDocuments = pendingChanges;
    pendingChanges = new Map();
    for (const [fullName, changed] of changedDocuments) {
      for (const entry of watchersOf(changed.name)) {
        if (!entry.touched.has(fullName)) entry.touched.set(fullName, changed);
        pendingNotifications.add(entry.notify);
      }
    }
    if (pendingNotifications.size > 0) scheduleNotifications();
  }

  function* watchersOf(name: DocumentName): Iterable<WatcherEntry> {
    yield* watchersByKey.get(name.full) ?? [];
    yield* watchersByKey.get(name.collection) ?? [];
    for (const entry of multiCollectionWatchers) {
      if ('scope' in entry.interest && isPathInScope(name.collection, entry.interest.scope)) yield entry;
    }
  }

  return {
    changed(changes) {
      if (watcherEntries.size === 0) return;
      for (const { name, before } of changes) {
        if (!pendingChanges.has(name.full)) pendingChanges.set(name.full, { name, before });
      }
      scheduleNotifications();
    },
    cleared() {
      pendingChanges = new Map();
      for (const entry of watcherEntries) {
        entry.isEverythingChanged = true;
        pendingNotifications.add(entry.notify);
      }
      if (pendingNotifications.size > 0) scheduleNotifications();
    },
    watch(watchTarget, notify) {
      const entry: WatcherEntry = {
        interest: watchTarget,
        notify,
        touched: new Map(),
        isEverythingChanged: false,
      };
      const watcherSets = watcherSetsFor(watchTarget, watchersByKey, multiCollectionWatchers);
      watcherEntries.add(entry);
      for (const watcherSet of watcherSets) watcherSet.add(entry);
      return {
        take() {
          const changedDocuments = entry.isEverythingChanged ? undefined : entry.touched;
          entry.touched = new Map();
          entry.isEverythingChanged = false;
          return changedDocuments;
        },
        isTouched: () => entry.isEverythingChanged || entry.touched.size > 0,
        end() {
          watcherEntries.delete(entry);
          multiCollectionWatchers.delete(entry);
          for (const key of keysOf(watchTarget)) {
            const watcherSet = watchersByKey.get(key);
            watcherSet?.delete(entry);
            if (watcherSet?.size === 0) watchersByKey.delete(key);
          }
        },
      };
    },
    settle: distributeChanges,
    watched: () => watcherEntries.size,
  };
}

/**
 * Returns the keys under which a watcher is registered: full document names, or a collection path. The two kinds cannot
 * collide. A full name starts with `projects/` and contains `/documents/`, and a collection path has an odd number of
 * segments.
 */
function keysOf(watchTarget: WatchTarget): readonly string[] {
  if ('documents' in watchTarget) return [...watchTarget.documents];
  return isOneCollection(watchTarget.scope) ? [collectionOf(watchTarget.scope)] : [];
}

function watcherSetsFor(
  watchTarget: WatchTarget,
  watchersByKey: Map<string, Set<WatcherEntry>>,
  multiCollectionWatchers: Set<WatcherEntry>,
): readonly Set<WatcherEntry>[] {
  const keys = keysOf(watchTarget);
  if (keys.length === 0) return [multiCollectionWatchers];
  return keys.map((key) => {
    const watcherSet = watchersByKey.get(key) ?? new Set();
    watchersByKey.set(key, watcherSet);
    return watcherSet;
  });
}
