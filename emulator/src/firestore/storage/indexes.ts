/**
 * In-memory indexes that keep the documents of a collection or collection group in the orders that queries use. An
 * index is built on first use. Every change updates it, even during the build. If there are too many indexes, the least
 * recently used is evicted.
 */
import { forEach, sort, type Steps } from '../../collections/steps.ts';
import type { Change, Doc } from '../values/doc.ts';
import { compareEntries, type Entry, indexEntriesOf, type Order } from './entries.ts';
import { formatFieldPath } from '../values/field-path.ts';
import { type SortedEntries, sortedEntries } from './sorted-entries.ts';

export type Index = Readonly<{
  /** Advances the build by at most `steps` steps, about two per document. Returns true when the index is complete. */
  build(steps: number): boolean;
  /** Finishes the build before it reads entries. */
  from: SortedEntries['from'];
}>;

export type Indexes = Readonly<{
  /**
   * Returns the index for this sort order, creating it from `docs` if necessary. `docs` must be a live iterable, like a
   * Map iterator, that yields the current version of each document.
   */
  get(orders: readonly Order[], docs: Iterable<Doc>): Index;
  change(documentChange: Change): void;
}>;

/**
 * The maximum number of indexes per collection or collection group. Each index stores one entry per document, and adds
 * a search and a few pointer moves to every write.
 */
export const MAX_INDEXES = 16;

export function indexes(): Indexes {
  const indexesByKey = new Map<string, ReturnType<typeof createIndex>>();
  return {
    get(orders, docs) {
      const key = orders
        .map(({ path, sign, byElement }) => `${byElement ? '[]' : sign} ${formatFieldPath(path)}`)
        .join();
      const index = indexesByKey.get(key) ?? createIndex(orders, docs);
      indexesByKey.delete(key);
      indexesByKey.set(key, index);
      const [oldestKey] = indexesByKey.keys();
      if (indexesByKey.size > MAX_INDEXES && oldestKey !== undefined) indexesByKey.delete(oldestKey);
      return index;
    },
    change(documentChange) {
      for (const index of indexesByKey.values()) index.change(documentChange);
    },
  };
}

function createIndex(orders: readonly Order[], docs: Iterable<Doc>): Index & Pick<Indexes, 'change'> {
  const entries = sortedEntries(orders);
  /**
   * Changes made during the build, by document name. Each holds the version that the build may have read and the
   * current version.
   */
  const deferredChanges = new Map<string, Change>();
  let isSorted = false;
  /**
   * The generator that builds the index. It is set to undefined when the build finishes, because V8 retains a finished
   * generator's variables, including every document that it read.
   */
  let buildSteps: Steps | undefined = populateIndex();

  function* populateIndex(): Steps {
    const unsortedEntries: Entry[] = [];
    yield* forEach(docs, (doc) => {
      if (!deferredChanges.has(doc.name.full))
        for (const entry of indexEntriesOf(orders, doc)) unsortedEntries.push(entry);
    });
    yield* forEach(yield* sort(unsortedEntries, (a, b) => compareEntries(a, b, orders)), entries.append);
    // From here on, changes are applied immediately, so that constant writes cannot keep the build from finishing.
    isSorted = true;
    yield* forEach(deferredChanges.values(), applyChange);
  }
  function applyChange({ name, before, after }: Change): void {
    deferredChanges.delete(name.full);
    if (before) for (const entry of indexEntriesOf(orders, before)) entries.remove(entry);
    if (after) for (const entry of indexEntriesOf(orders, after)) entries.insert(entry);
  }
  function documentChange(latestChange: Change): void {
    const earlierChange = deferredChanges.get(latestChange.name.full);
    const combinedChange = earlierChange ? { ...latestChange, before: earlierChange.before } : latestChange;
    if (isSorted) applyChange(combinedChange);
    else deferredChanges.set(combinedChange.name.full, combinedChange);
  }
  function advanceBuild(steps: number): boolean {
    for (let stepCount = 0; buildSteps !== undefined && stepCount < steps; stepCount += 1) {
      if (buildSteps.next().done) buildSteps = undefined;
    }
    return buildSteps === undefined;
  }
  return {
    change: documentChange,
    build: advanceBuild,
    from(isBefore) {
      advanceBuild(Number.POSITIVE_INFINITY);
      return entries.from(isBefore);
    },
  };
}
