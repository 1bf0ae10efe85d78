/**
 * Random schedules of outbox calls and of faults in the processes that write and relay them. A seed reproduces a
 * schedule.
 */
import fc from 'fast-check';
import { drawnFaults } from '../engine/arbitraries.ts';
import type { NetworkFault } from '#shared/testing/engine/faults.ts';
import { type Death, type Named, placesOf } from '../engine/places.ts';

const REQUESTS = [
  'get',
  'commit',
  'stream',
  'acquire',
  'record',
  'release',
  'after',
  'bound',
  'raise',
  'pending',
  'look',
  'claim',
  'sent',
  'reschedule',
  'park',
  'unpark',
  'blocked',
  'publish',
] as const;

type Request = (typeof REQUESTS)[number];
export type Site = Named<Request>;

/** The crash points before and after each kind of request. */
export const sites: readonly Site[] = placesOf(REQUESTS);

export type Schedule = Readonly<{
  /**
   * The outbox writes. If `key` is 2, the messages have no sequence key. If `fast` is true, the writer publishes them
   * right after its commit. Otherwise a relay publishes them.
   */
  calls: readonly Readonly<{ at: number; worker: number; key: number; count: number; fast: boolean }>[];
  faults: readonly (NetworkFault | undefined)[];
  /** Periods in which no relay runs. */
  down: readonly Readonly<{ at: number; milliseconds: number }>[];
  /** Periods in which the topic is unavailable. */
  away: readonly Readonly<{ at: number; milliseconds: number }>[];
  pauses: readonly Readonly<{ at: number; worker: number; milliseconds: number }>[];
  /** The planned process crashes. */
  deaths: readonly Death<Site>[];
  /** The wall clock skew of each process. */
  skews: readonly [number, number, number];
}>;

export const FAULTS_END_MS = 900_000;

const fault = drawnFaults(
  { none: 16, lost: 2 },
  [{ kind: 'refused' }, { kind: 'reply lost' }, { kind: 'reply lost' }],
  'delayed',
);
const at = fc.oneof(
  { weight: 2, arbitrary: fc.nat(FAULTS_END_MS - 200_000) },
  { weight: 1, arbitrary: fc.nat(3_000) },
);
/** Gives extra weight to the crash points that are rarely reached. */
const site = fc.oneof(
  { weight: 6, arbitrary: fc.constantFrom(...sites) },
  {
    weight: 1,
    arbitrary: fc.constantFrom<Site>('before reschedule', 'after reschedule', 'after reschedule'),
  },
  { weight: 1, arbitrary: fc.constantFrom<Site>('before park', 'after park') },
  { weight: 2, arbitrary: fc.constantFrom<Site>('before unpark', 'after unpark') },
);

export const schedules: fc.Arbitrary<Schedule> = fc.record({
  calls: fc.array(
    fc.record({
      at,
      worker: fc.nat(2),
      key: fc.constantFrom(0, 0, 0, 1, 2, 2),
      count: fc.constantFrom(1, 1, 1, 3),
      fast: fc.boolean(),
    }),
    { minLength: 2, maxLength: 9 },
  ),
  faults: fc.array(fault, { minLength: 1, maxLength: 60 }),
  down: fc.array(fc.record({ at: fc.nat(300_000), milliseconds: fc.nat(500_000) }), { maxLength: 1 }),
  away: fc.array(fc.record({ at: fc.nat(400_000), milliseconds: fc.nat(300_000) }), { maxLength: 1 }),
  pauses: fc.array(
    fc.record({
      at: fc.nat(FAULTS_END_MS - 200_000),
      worker: fc.nat(2),
      milliseconds: fc.integer({ min: 1_000, max: 180_000 }),
    }),
    { maxLength: 3 },
  ),
  deaths: fc.array(fc.record({ place: site, hit: fc.constantFrom(1, 1, 2, 3) }), {
    minLength: 1,
    maxLength: 4,
  }),
  skews: fc.tuple(
    fc.integer({ min: -400_000, max: 400_000 }),
    fc.integer({ min: -400_000, max: 400_000 }),
    fc.constant(0),
  ),
});
