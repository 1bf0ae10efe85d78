/**
 * The entries of one order, sorted, in runs of a bounded length. A write moves the pointers of one run; in one array it
 * would move all that stand behind it, and a queue that is emptied from its front would cost the square of its length.
 */
import { compareEntries, type Entry, firstNotBefore, type Order } from './entries.ts';

export type SortedEntries = Readonly<{
  /** From the first one that is not before, where all that are stand in front. Valid until the next change. */
  from(isBefore: (entry: Entry) => boolean): Iterable<Entry>;
  /** Adds an entry that belongs behind all others. */
  append(entry: Entry): void;
  /** Replaces an entry that has the same place. */
  insert(entry: Entry): void;
  /** Does nothing where no entry has its place. */
  remove(entry: Entry): void;
  /** How many places the next write moves at most. */
  movedAtMost(): number;
}>;

/** Halved beyond this: 4 KiB of pointers to move, and 400 runs at most for 100,000 entries that are added one by one. */
const LONGEST = 512;

export function sortedEntries(orders: readonly Order[], longest = LONGEST): SortedEntries {
  const half = Math.ceil(longest / 2);
  // None is empty. Short ones are not joined: there are never more than insertions have made.
  const runs: Entry[][] = [];

  const isBeforeOf =
    (entry: Entry) =>
    (other: Entry): boolean =>
      compareEntries(other, entry, orders) < 0;

  /** Where the entry belongs in its run, and how many entries have that place: one or none. */
  function placeIn(run: readonly Entry[], entry: Entry): [at: number, count: number] {
    const at = firstNotBefore(run, isBeforeOf(entry));
    const there = run[at];
    return [at, there !== undefined && compareEntries(there, entry, orders) === 0 ? 1 : 0];
  }

  /** The run with the first entry that is not before; the number of runs where there is none. */
  const runOf = (isBefore: (entry: Entry) => boolean): number =>
    firstNotBefore(runs, (run) => {
      const last = run.at(-1);
      return last !== undefined && isBefore(last);
    });

  return {
    *from(isBefore) {
      const first = runOf(isBefore);
      for (let i = first; i < runs.length; i++) {
        const run = runs[i] ?? [];
        yield* i === first ? run.slice(firstNotBefore(run, isBefore)) : run;
      }
    },
    append(entry) {
      const run = runs.at(-1);
      if (run !== undefined && run.length < half) run.push(entry);
      else runs.push([entry]);
    },
    insert(entry) {
      const number = Math.min(runOf(isBeforeOf(entry)), runs.length - 1);
      const run = runs[number];
      if (run === undefined) {
        runs.push([entry]);
        return;
      }
      run.splice(...placeIn(run, entry), entry);
      if (run.length > longest) runs.splice(number + 1, 0, run.splice(half));
    },
    remove(entry) {
      const number = runOf(isBeforeOf(entry));
      const run = runs[number];
      run?.splice(...placeIn(run, entry));
      if (run?.length === 0) runs.splice(number, 1);
    },
    movedAtMost: () => runs.reduce((most, run) => Math.max(most, run.length), runs.length),
  };
}
