/**
 * A worker thread module for testing `searchInThreads`. Each schedule reports one crash, at a crash point named after
 * its seed.
 */
import fc from 'fast-check';
import { asThread, type Runs, search } from '../search.ts';

await asThread<Runs & Readonly<{ breaks?: number }>>(({ breaks, ...runs }) =>
  search(
    fc.constant(runs.seed),
    async (seed, died) => {
      died(`seed ${seed}`);
      return seed === breaks ? [{ invariant: 'broken', text: `in seed ${seed}` }] : [];
    },
    runs,
  ),
);
