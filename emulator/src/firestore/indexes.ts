/**
 * The documents of a collection or a collection group in the orders that queries asked for. An index is built when a query
 * first asks for it, and each change keeps it up to date, also while it is being built. The least recently used one makes
 * room for a new one.
 */
import { forEach, sort, type Steps } from '../steps.ts';
import type { Change, Doc } from './doc.ts';
import { compareEntries, type Entry, entriesIn, type Order } from './entries.ts';
import { formatFieldPath } from './field-path.ts';
import { type SortedEntries, sortedEntries } from './sorted-entries.ts';

export type Index = Readonly<{
  /** Takes at most so many more steps, about two for each document. True when the index is complete. */
  build(steps: number): boolean;
  /** Builds what is left first. */
  from: SortedEntries['from'];
}>;

export type Indexes = Readonly<{
  /** `docs` must be live, as the iterator of a Map is: it gives each document as it is when its turn comes. */
  get(orders: readonly Order[], docs: Iterable<Doc>): Index;
  change(change: Change): void;
}>;

/** Each costs an entry per document, and a search and a move of a few pointers for each write. */
export const MAX_INDEXES = 16;

export function indexes(): Indexes {
  const known = new Map<string, ReturnType<typeof createIndex>>();
  return {
    get(orders, docs) {
      const key = orders
        .map(({ path, sign, byElement }) => `${byElement ? '[]' : sign} ${formatFieldPath(path)}`)
        .join();
      const index = known.get(key) ?? createIndex(orders, docs);
      known.delete(key);
      known.set(key, index);
      const [oldest] = known.keys();
      if (known.size > MAX_INDEXES && oldest !== undefined) known.delete(oldest);
      return index;
    },
    change(change) {
      for (const index of known.values()) index.change(change);
    },
  };
}

function createIndex(orders: readonly Order[], docs: Iterable<Doc>): Index & Pick<Indexes, 'change'> {
  const entries = sortedEntries(orders);
  /** During the build, by document: the version that the build may have read, and the current one. */
  const deferred = new Map<string, Change>();
  let isSorted = false;
  /** Dropped at its end: V8 keeps the variables of a finished generator, and so every document that it has read. */
  let building: Steps | undefined = fill();

  function* fill(): Steps {
    const all: Entry[] = [];
    yield* forEach(docs, (doc) => {
      if (!deferred.has(doc.name.full)) for (const entry of entriesIn(orders, doc)) all.push(entry);
    });
    yield* forEach(yield* sort(all, (a, b) => compareEntries(a, b, orders)), entries.append);
    // From here on a change is applied at once, so that steady writes cannot keep the build from its end.
    isSorted = true;
    yield* forEach(deferred.values(), apply);
  }
  function apply({ name, before, after }: Change): void {
    deferred.delete(name.full);
    if (before) for (const entry of entriesIn(orders, before)) entries.remove(entry);
    if (after) for (const entry of entriesIn(orders, after)) entries.insert(entry);
  }
  function change(latest: Change): void {
    const earlier = deferred.get(latest.name.full);
    const whole = earlier ? { ...latest, before: earlier.before } : latest;
    if (isSorted) apply(whole);
    else deferred.set(whole.name.full, whole);
  }
  function build(steps: number): boolean {
    for (let taken = 0; building !== undefined && taken < steps; taken += 1) {
      if (building.next().done) building = undefined;
    }
    return building === undefined;
  }
  return {
    change,
    build,
    from(isBefore) {
      build(Number.POSITIVE_INFINITY);
      return entries.from(isBefore);
    },
  };
}
