/** Each mutant changes Desk's records on their way to or from the store. */
import type { DeadLetter } from '#shared/desk/dead-letters/dead-letter.ts';
import { catchMutants } from '../../engine/catch-mutants.ts';
import type { WrapRecords } from './deployment.ts';
import { histories, type Invariant, playHistory } from './play.ts';

const storing =
  (change: (letter: DeadLetter) => Partial<DeadLetter>): WrapRecords =>
  (records) => ({
    ...records,
    commit: (writes) =>
      records.commit(
        writes.map((write) =>
          write.collection === 'dead-letters'
            ? { ...write, value: { ...write.value, ...change(write.value as DeadLetter) } }
            : write,
        ),
      ),
  });

const withoutSends = storing(() => ({ sends: [] }));

const mutants: readonly Readonly<{ name: string; breaks: Invariant; way: WrapRecords }>[] = [
  {
    name: 'a record without its sends, for Look up',
    breaks: 'Look up never hides a send',
    way: withoutSends,
  },
  {
    name: 'a record without its sends, for a retry',
    breaks: 'only a forced retry repeats a send',
    way: withoutSends,
  },
  {
    name: 'a conflict that takes its number',
    breaks: 'Look up never hides a send',
    way: storing(({ reason }) => (reason === 'SEQUENCE_CONFLICT' ? { reason: 'EXPIRED' } : {})),
  },
  {
    name: 'an expired message that leaves its number to another',
    breaks: 'Look up invents no send',
    way: storing(({ reason }) => (reason === 'EXPIRED' ? { reason: 'SEQUENCE_CONFLICT' } : {})),
  },
  {
    name: 'an index without labels',
    breaks: 'every ID finds the dead letters',
    way: (records) => ({ ...records, withLabel: async () => [] }),
  },
  {
    name: 'an erasure that deletes nothing',
    breaks: 'an erasure leaves no record',
    way: (records) => ({ ...records, remove: async () => true }),
  },
];

await catchMutants(
  {
    asBuilt: (records) => records,
    mutants,
    schedules: histories,
    play: async (way: WrapRecords, history) => (await playHistory(way, history)).violations,
  },
  { numRuns: 60, caughtBy: [5, 16, 17, 11, 1, 1] },
);
