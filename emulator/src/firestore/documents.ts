/**
 * The documents of one database, kept by collection, and views of them: the current one, and snapshots.
 * A snapshot costs nothing when it is taken (see versions.ts). Memory only: a restart begins empty.
 */
import { type LargeMap, largeMap } from '../large-map.ts';
import type { Change, Doc } from './doc.ts';
import { compareEntries, entriesIn, type Order } from './entries.ts';
import { type Index, type Indexes, indexes } from './indexes.ts';
import { collectionIdOf, type DocumentName } from './names.ts';
import { type Taken, versions } from './versions.ts';

export type View = Readonly<{
  get(name: DocumentName): Doc | undefined;
  /** The documents directly in one collection, or in a group (`groupPath`), in no particular order. */
  collection(path: string): Iterable<Doc>;
  /** The same in an order; undefined where they are so few that a scan is as good. */
  ordered(path: string, orders: readonly Order[]): Index | undefined;
  /** The paths of all collections that hold a document. */
  collections(): Iterable<string>;
}>;

export type Snapshot = View & Readonly<{ close(): void }>;

export type Documents = View &
  Readonly<{
    /** Applies the changes of one commit, all or nothing: nothing here can fail. */
    apply(changes: readonly Change[]): void;
    /** A view of what is committed now, or was before these changes, whatever is committed later. */
    snapshot(past?: ReadonlyMap<string, Change>): Snapshot;
    /** A view of what was before these changes, until the next one. */
    before(past: ReadonlyMap<string, Change>): View;
    /** What is committed now, collection by collection. */
    all(): readonly (readonly Doc[])[];
    count(): number;
    /** How many documents one collection has. */
    countIn(path: string): number;
    /** How many replaced documents open snapshots keep. */
    replaced(): number;
    clear(): void;
  }>;

type Collection = Readonly<{ docs: LargeMap<string, Doc>; indexes: Indexes }>;
/** The collections of one ID, and how many documents they hold. */
type Group = { readonly members: Set<Collection>; readonly indexes: Indexes; size: number };

/** What stands for all collections of an ID in place of a collection's path, which never begins with a slash. */
export const groupPath = (collectionId: string): string => `/${collectionId}`;
const groupPathOf = (name: DocumentName): string => groupPath(collectionIdOf(name));

/** Smaller collections are scanned. */
const MIN_INDEXED = 200;

export function documents(): Documents {
  const collections = new Map<string, Collection>();
  const groups = new Map<string, Group>();
  const replaced = versions();

  const put = (change: Change): void => {
    const { name, after } = change;
    const collection = collections.get(name.collection) ?? {
      docs: largeMap<string, Doc>(),
      indexes: indexes(),
    };
    const path = groupPathOf(name);
    const group = groups.get(path) ?? { members: new Set(), indexes: indexes(), size: 0 };
    const size = collection.docs.size();
    if (after === undefined) collection.docs.delete(name.full);
    else collection.docs.set(name.full, after);
    group.size += collection.docs.size() - size;
    collection.indexes.change(change);
    group.indexes.change(change);
    if (collection.docs.size() === 0) {
      collections.delete(name.collection);
      group.members.delete(collection);
      if (group.size === 0) groups.delete(path);
    } else if (size === 0) {
      collections.set(name.collection, collection);
      group.members.add(collection);
      groups.set(path, group);
    }
  };
  const current: View = {
    get: (name) => collections.get(name.collection)?.docs.get(name.full),
    collection: (path) =>
      collections.get(path)?.docs.values() ??
      groups
        .get(path)
        ?.members.values()
        .flatMap(({ docs }) => docs.values()) ??
      [],
    ordered(path, orders) {
      const [collection, group] = [collections.get(path), groups.get(path)];
      if ((collection?.docs.size() ?? group?.size ?? 0) < MIN_INDEXED) return undefined;
      return (collection ?? group)?.indexes.get(orders, current.collection(path));
    },
    collections: () => collections.keys(),
  };

  return {
    ...current,
    apply(changes) {
      replaced.record(changes);
      for (const change of changes) put(change);
    },
    snapshot(past = new Map()) {
      const taken = replaced.open();
      return { ...viewBefore(current, undone(past, taken)), close: taken.close };
    },
    before: (past) => viewBefore(current, undone(past, undefined)),
    all: () => Array.from(collections.values(), ({ docs }) => docs.toArray()),
    count: () => groups.values().reduce((sum, { size }) => sum + size, 0),
    countIn: (path) => collections.get(path)?.docs.size() ?? 0,
    replaced: replaced.kept,
    clear() {
      collections.clear();
      groups.clear();
    },
  };
}

type Undone = Pick<Taken, 'changeOf' | 'changes'>;

/** What was before the past changes, whatever has changed since the snapshot was taken. */
const undone = (past: ReadonlyMap<string, Change>, taken: Taken | undefined): Undone => ({
  changeOf: (name) => past.get(name) ?? taken?.changeOf(name),
  *changes() {
    yield* past.values();
    for (const change of taken?.changes() ?? []) if (!past.has(change.name.full)) yield change;
  },
});

/** The current view with the changes undone. */
function viewBefore(current: View, taken: Undone): View {
  const isUnchanged = (doc: Doc): boolean => taken.changeOf(doc.name.full) === undefined;
  const replacedIn = (path: string): readonly Doc[] =>
    [...taken.changes()].flatMap(({ name, before }) =>
      name.collection === path || groupPathOf(name) === path ? (before ?? []) : [],
    );
  return {
    get(name) {
      const change = taken.changeOf(name.full);
      return change === undefined ? current.get(name) : change.before;
    },
    *collection(path) {
      for (const doc of current.collection(path)) if (isUnchanged(doc)) yield doc;
      yield* replacedIn(path);
    },
    /** The current index without what has changed since, merged with the versions that were replaced. */
    ordered(path, orders) {
      const index = current.ordered(path, orders);
      if (index === undefined) return undefined;
      return {
        build: index.build,
        *from(isBefore) {
          const old = replacedIn(path)
            .flatMap((doc) => entriesIn(orders, doc))
            .filter((entry) => !isBefore(entry))
            .sort((a, b) => compareEntries(a, b, orders))
            .values();
          let next = old.next().value;
          for (const entry of index.from(isBefore)) {
            for (; next && compareEntries(next, entry, orders) < 0; next = old.next().value) yield next;
            if (isUnchanged(entry.doc)) yield entry;
          }
          if (next) yield* [next, ...old];
        },
      };
    },
    *collections() {
      const paths = new Set([...taken.changes()].flatMap(({ before }) => before?.name.collection ?? []));
      for (const path of current.collections()) {
        // A collection whose documents are all new was not there.
        if (Iterator.from(current.collection(path)).some(isUnchanged)) paths.add(path);
      }
      yield* paths;
    },
  };
}
