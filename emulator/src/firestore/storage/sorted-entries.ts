/**
 * A sorted list of index entries. It is split into short arrays, called runs, so that a write shifts the elements of
 * only one run. With a single array, a write would shift all later entries, and draining a queue from the front would
 * take quadratic time.
 */
import { compareEntries, type Entry, firstNotBefore, type Order } from './entries.ts';

export type SortedEntries = Readonly<{
  /**
   * Iterates from the first entry for which `isBefore` is false. `isBefore` must be true only for a prefix of the
   * entries. The iterator is valid until the next change.
   */
  from(isBefore: (entry: Entry) => boolean): Iterable<Entry>;
  /** Adds an entry that sorts after all existing entries. */
  append(entry: Entry): void;
  /** Inserts the entry, replacing any entry that compares equal. */
  insert(entry: Entry): void;
  /** Does nothing if no entry compares equal. */
  remove(entry: Entry): void;
  /** Returns an upper bound on the number of array elements that the next write moves. */
  maxMovesPerWrite(): number;
}>;

/**
 * The maximum number of entries in one of the list's arrays (runs). A longer run is split in half. With this limit, a
 * write moves at most 4 KiB of pointers, and inserting 100,000 entries creates at most 400 runs.
 */
const MAX_RUN_LENGTH = 512;

export function sortedEntries(orders: readonly Order[], maxRunLength = MAX_RUN_LENGTH): SortedEntries {
  const halfLength = Math.ceil(maxRunLength / 2);
  // The sorted entries, split into non-empty arrays. Short arrays are never merged, because only insertions can
  // increase their number.
  const runs: Entry[][] = [];

  const sortsBefore =
    (entry: Entry) =>
    (otherEntry: Entry): boolean =>
      compareEntries(otherEntry, entry, orders) < 0;

  /** Returns the entry's position in the run, and the number of equal entries at that position (0 or 1). */
  function locateInRun(run: readonly Entry[], entry: Entry): [at: number, count: number] {
    const position = firstNotBefore(run, sortsBefore(entry));
    const existingEntry = run[position];
    return [
      position,
      existingEntry !== undefined && compareEntries(existingEntry, entry, orders) === 0 ? 1 : 0,
    ];
  }

  /**
   * Returns the index of the first run that has an entry for which `isBefore` is false, or `runs.length` if there is
   * none.
   */
  const findRunIndex = (isBefore: (entry: Entry) => boolean): number =>
    firstNotBefore(runs, (run) => {
      const lastEntry = run.at(-1);
      return lastEntry !== undefined && isBefore(lastEntry);
    });

  return {
    *from(isBefore) {
      const firstRunIndex = findRunIndex(isBefore);
      for (let i = firstRunIndex; i < runs.length; i++) {
        const run = runs[i] ?? [];
        yield* i === firstRunIndex ? run.slice(firstNotBefore(run, isBefore)) : run;
      }
    },
    append(entry) {
      const run = runs.at(-1);
      if (run !== undefined && run.length < halfLength) run.push(entry);
      else runs.push([entry]);
    },
    insert(entry) {
      const runIndex = Math.min(findRunIndex(sortsBefore(entry)), runs.length - 1);
      const run = runs[runIndex];
      if (run === undefined) {
        runs.push([entry]);
        return;
      }
      run.splice(...locateInRun(run, entry), entry);
      if (run.length > maxRunLength) runs.splice(runIndex + 1, 0, run.splice(halfLength));
    },
    remove(entry) {
      const runIndex = findRunIndex(sortsBefore(entry));
      const run = runs[runIndex];
      run?.splice(...locateInRun(run, entry));
      if (run?.length === 0) runs.splice(runIndex, 1);
    },
    maxMovesPerWrite: () => runs.reduce((max, run) => Math.max(max, run.length), runs.length),
  };
}
