/**
 * Stores one database's documents by collection, and provides the current view and snapshots. Taking a snapshot copies
 * nothing (see versions.ts). The store is in memory, so it is empty after a restart.
 */
import { type LargeMap, largeMap } from '../../collections/large-map.ts';
import type { Change, Doc } from '../values/doc.ts';
import { compareEntries, indexEntriesOf, type Order } from './entries.ts';
import { type Index, type Indexes, indexes } from './indexes.ts';
import { collectionIdOf, type DocumentName } from '../values/names.ts';
import { type OpenSnapshot, versions } from './versions.ts';

export type View = Readonly<{
  get(name: DocumentName): Doc | undefined;
  /**
   * Returns the documents of one collection, without its subcollections, in no particular order. Pass the result of
   * `groupPath` to read a collection group.
   */
  collection(path: string): Iterable<Doc>;
  /** Returns an index of the collection in this order, or undefined if the collection is small enough to scan. */
  ordered(path: string, orders: readonly Order[]): Index | undefined;
  /** The paths of all collections that hold a document. */
  collections(): Iterable<string>;
}>;

export type Snapshot = View & Readonly<{ close(): void }>;

export type Documents = View &
  Readonly<{
    /** Applies one commit's changes. It cannot fail, so the commit is atomic. */
    apply(changes: readonly Change[]): void;
    /** Returns a view that later commits do not affect. It shows the current state with `pastChanges` undone. */
    snapshot(pastChanges?: ReadonlyMap<string, Change>): Snapshot;
    /** Returns a view with `pastChanges` undone. It is valid only until the next commit. */
    before(pastChanges: ReadonlyMap<string, Change>): View;
    /** Returns all committed documents, grouped by collection. */
    all(): readonly (readonly Doc[])[];
    count(): number;
    /** How many documents one collection has. */
    countIn(path: string): number;
    /** Returns the number of old document versions that open snapshots keep. */
    replaced(): number;
    clear(): void;
  }>;

type Collection = Readonly<{ docs: LargeMap<string, Doc>; indexes: Indexes }>;
/** The collections that share an ID, and their total number of documents. */
type CollectionGroup = { readonly members: Set<Collection>; readonly indexes: Indexes; size: number };

/** Returns the pseudo-path of a collection group. It starts with a slash, which a collection path never does. */
export const groupPath = (collectionId: string): string => `/${collectionId}`;
const groupPathOf = (name: DocumentName): string => groupPath(collectionIdOf(name));

/** A collection with fewer documents than this is scanned instead of indexed. */
const MIN_DOCS_TO_INDEX = 200;

export function documents(): Documents {
  const collections = new Map<string, Collection>();
  const collectionGroups = new Map<string, CollectionGroup>();
  const oldVersions = versions();

  const applyChange = (change: Change): void => {
    const { name, after } = change;
    const collection = collections.get(name.collection) ?? {
      docs: largeMap<string, Doc>(),
      indexes: indexes(),
    };
    const path = groupPathOf(name);
    const collectionGroup = collectionGroups.get(path) ?? { members: new Set(), indexes: indexes(), size: 0 };
    const previousSize = collection.docs.size();
    if (after === undefined) collection.docs.delete(name.full);
    else collection.docs.set(name.full, after);
    collectionGroup.size += collection.docs.size() - previousSize;
    collection.indexes.change(change);
    collectionGroup.indexes.change(change);
    if (collection.docs.size() === 0) {
      collections.delete(name.collection);
      collectionGroup.members.delete(collection);
      if (collectionGroup.size === 0) collectionGroups.delete(path);
    } else if (previousSize === 0) {
      collections.set(name.collection, collection);
      collectionGroup.members.add(collection);
      collectionGroups.set(path, collectionGroup);
    }
  };
  const currentView: View = {
    get: (name) => collections.get(name.collection)?.docs.get(name.full),
    collection: (path) =>
      collections.get(path)?.docs.values() ??
      collectionGroups
        .get(path)
        ?.members.values()
        .flatMap(({ docs }) => docs.values()) ??
      [],
    ordered(path, orders) {
      const [collection, collectionGroup] = [collections.get(path), collectionGroups.get(path)];
      if ((collection?.docs.size() ?? collectionGroup?.size ?? 0) < MIN_DOCS_TO_INDEX) return undefined;
      return (collection ?? collectionGroup)?.indexes.get(orders, currentView.collection(path));
    },
    collections: () => collections.keys(),
  };

  return {
    ...currentView,
    apply(changes) {
      oldVersions.record(changes);
      for (const change of changes) applyChange(change);
    },
    snapshot(pastChanges = new Map()) {
      const snapshotVersions = oldVersions.open();
      return {
        ...viewBefore(currentView, combineChanges(pastChanges, snapshotVersions)),
        close: snapshotVersions.close,
      };
    },
    before: (pastChanges) => viewBefore(currentView, combineChanges(pastChanges, undefined)),
    all: () => Array.from(collections.values(), ({ docs }) => docs.toArray()),
    count: () => collectionGroups.values().reduce((sum, { size }) => sum + size, 0),
    countIn: (path) => collections.get(path)?.docs.size() ?? 0,
    replaced: oldVersions.kept,
    clear() {
      collections.clear();
      collectionGroups.clear();
    },
  };
}

type ChangesToUndo = Pick<OpenSnapshot, 'changeOf' | 'changes'>;

/**
 * Combines `pastChanges` with the changes since the snapshot. For the same document, `pastChanges` takes precedence.
 */
const combineChanges = (
  pastChanges: ReadonlyMap<string, Change>,
  snapshotVersions: OpenSnapshot | undefined,
): ChangesToUndo => ({
  changeOf: (name) => pastChanges.get(name) ?? snapshotVersions?.changeOf(name),
  *changes() {
    yield* pastChanges.values();
    for (const change of snapshotVersions?.changes() ?? [])
      if (!pastChanges.has(change.name.full)) yield change;
  },
});

/** Returns a view of an earlier state: `currentView` with `changesToUndo` reverted. */
function viewBefore(currentView: View, changesToUndo: ChangesToUndo): View {
  const isUnchanged = (doc: Doc): boolean => changesToUndo.changeOf(doc.name.full) === undefined;
  const oldVersionsIn = (path: string): readonly Doc[] =>
    [...changesToUndo.changes()].flatMap(({ name, before }) =>
      name.collection === path || groupPathOf(name) === path ? (before ?? []) : [],
    );
  return {
    get(name) {
      const change = changesToUndo.changeOf(name.full);
      return change === undefined ? currentView.get(name) : change.before;
    },
    *collection(path) {
      for (const doc of currentView.collection(path)) if (isUnchanged(doc)) yield doc;
      yield* oldVersionsIn(path);
    },
    /** Merges the current index's unchanged entries with the old versions of the changed documents. */
    ordered(path, orders) {
      const index = currentView.ordered(path, orders);
      if (index === undefined) return undefined;
      return {
        build: index.build,
        *from(isBefore) {
          const oldEntries = oldVersionsIn(path)
            .flatMap((doc) => indexEntriesOf(orders, doc))
            .filter((entry) => !isBefore(entry))
            .sort((a, b) => compareEntries(a, b, orders))
            .values();
          let nextOldEntry = oldEntries.next().value;
          for (const entry of index.from(isBefore)) {
            for (
              ;
              nextOldEntry && compareEntries(nextOldEntry, entry, orders) < 0;
              nextOldEntry = oldEntries.next().value
            )
              yield nextOldEntry;
            if (isUnchanged(entry.doc)) yield entry;
          }
          if (nextOldEntry) yield* [nextOldEntry, ...oldEntries];
        },
      };
    },
    *collections() {
      const paths = new Set(
        [...changesToUndo.changes()].flatMap(({ before }) => before?.name.collection ?? []),
      );
      for (const path of currentView.collections()) {
        // Omits a collection whose documents were all created later, because it did not exist in the earlier state.
        if (Iterator.from(currentView.collection(path)).some(isUnchanged)) paths.add(path);
      }
      yield* paths;
    },
  };
}
