/**
 * Notifies listeners of commits. A commit only records its changes, and listeners are notified later in batches, so
 * their number does not slow a commit. Changes accumulate, so a late listener is notified once and then reads the
 * latest committed state.
 */
import type { Change, Doc } from './doc.ts';
import type { DocumentName } from './names.ts';
import type { Scope } from './query.ts';
import { collectionOf, isOneCollection, isPathInScope } from './query-run.ts';

/** A changed document, with its version before the first change that has not been reported yet. */
export type Touched = Readonly<{ name: DocumentName; before: Doc | undefined }>;

export type Interest = Readonly<{ documents: ReadonlySet<string> } | { scope: Scope }>;

export type Watched = Readonly<{
  /** Returns and clears the accumulated changes, keyed by full name. Undefined means that anything may have changed. */
  take(): ReadonlyMap<string, Touched> | undefined;
  /** Returns whether there are changes to take. */
  isTouched(): boolean;
  end(): void;
}>;

export type ChangeFeed = Readonly<{
  changed(changes: readonly Change[]): void;
  /** Reports that all documents were removed. */
  cleared(): void;
  /** Calls `notify` asynchronously after a matching change. Watchers that share a `notify` function cause one call. */
  watch(interest: Interest, notify: () => void): Watched;
  /** Distributes the pending changes to the watchers, so that `isTouched` reflects every commit so far. */
  settle(): void;
  watched(): number;
}>;

/** The maximum number of notifications per event loop turn. */
const NOTIFIED_IN_A_TURN = 32;

type Entry = {
  readonly interest: Interest;
  readonly notify: () => void;
  touched: Map<string, Touched>;
  isAll: boolean;
};

export function changeFeed(): ChangeFeed {
  const entries = new Set<Entry>();
  const byKey = new Map<string, Set<Entry>>();
  /** Watchers of more than one collection. Each is checked against every change. */
  const scattered = new Set<Entry>();
  let noted = new Map<string, Touched>();
  const due = new Set<() => void>();
  let isScheduled = false;

  function schedule(): void {
    if (isScheduled) return;
    isScheduled = true;
    setImmediate(() => {
      isScheduled = false;
      settle();
      let notified = 0;
      for (const notify of due) {
        if (++notified > NOTIFIED_IN_A_TURN) break;
        due.delete(notify);
        notify();
      }
      if (due.size > 0) schedule();
    });
  }

  function settle(): void {
    const touched = noted;
    noted = new Map();
    for (const [full, each] of touched) {
      for (const entry of concerned(each.name)) {
        if (!entry.touched.has(full)) entry.touched.set(full, each);
        due.add(entry.notify);
      }
    }
    if (due.size > 0) schedule();
  }

  function* concerned(name: DocumentName): Iterable<Entry> {
    yield* byKey.get(name.full) ?? [];
    yield* byKey.get(name.collection) ?? [];
    for (const entry of scattered) {
      if ('scope' in entry.interest && isPathInScope(name.collection, entry.interest.scope)) yield entry;
    }
  }

  return {
    changed(changes) {
      if (entries.size === 0) return;
      for (const { name, before } of changes) {
        if (!noted.has(name.full)) noted.set(name.full, { name, before });
      }
      schedule();
    },
    cleared() {
      noted = new Map();
      for (const entry of entries) {
        entry.isAll = true;
        due.add(entry.notify);
      }
      if (due.size > 0) schedule();
    },
    watch(interest, notify) {
      const entry: Entry = { interest, notify, touched: new Map(), isAll: false };
      const places = placesOf(interest, byKey, scattered);
      entries.add(entry);
      for (const place of places) place.add(entry);
      return {
        take() {
          const touched = entry.isAll ? undefined : entry.touched;
          entry.touched = new Map();
          entry.isAll = false;
          return touched;
        },
        isTouched: () => entry.isAll || entry.touched.size > 0,
        end() {
          entries.delete(entry);
          scattered.delete(entry);
          for (const key of keysOf(interest)) {
            const place = byKey.get(key);
            place?.delete(entry);
            if (place?.size === 0) byKey.delete(key);
          }
        },
      };
    },
    settle,
    watched: () => entries.size,
  };
}

/**
 * Document names and collection paths cannot collide as keys: a full name starts with `projects/` and contains
 * `/documents/`, and a collection path has an odd number of segments.
 */
function keysOf(interest: Interest): readonly string[] {
  if ('documents' in interest) return [...interest.documents];
  return isOneCollection(interest.scope) ? [collectionOf(interest.scope)] : [];
}

function placesOf(
  interest: Interest,
  byKey: Map<string, Set<Entry>>,
  scattered: Set<Entry>,
): readonly Set<Entry>[] {
  const keys = keysOf(interest);
  if (keys.length === 0) return [scattered];
  return keys.map((key) => {
    const place = byKey.get(key) ?? new Set();
    byKey.set(key, place);
    return place;
  });
}
