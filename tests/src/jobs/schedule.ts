/**
 * Generates random test schedules. A schedule lists the jobs to enqueue and the faults to inject into the worker
 * processes. A seed reproduces a schedule.
 */
import fc from 'fast-check';
import { drawnFaults } from '../engine/arbitraries.ts';
import type { NetworkFault } from '#shared/testing/engine/faults.ts';
import { type Death, type Named, placesOf } from '../engine/places.ts';

const REQUESTS = [
  'write',
  'get',
  'commit',
  'exchange',
  'adopt',
  'begin',
  'rescue',
  'tidy',
  'cancel',
] as const;

export type Request = (typeof REQUESTS)[number];
export type Site = Named<Request>;

/** The crash points before and after each kind of store request. */
export const sites: readonly Site[] = placesOf(REQUESTS);

export type Kind =
  /** Writes its effect in the transaction that completes the job. */
  | 'effect'
  /** Has no transaction, and enqueues nothing. */
  | 'plain'
  /** Enqueues another job when it completes. */
  | 'chain'
  /** Fails in its first two runs. */
  | 'failing'
  /** Crashes its process. */
  | 'poison'
  /** Ignores the abort signal and never finishes. */
  | 'deaf';

export const KINDS: readonly Kind[] = ['effect', 'plain', 'chain', 'failing', 'poison', 'deaf'];

export type PlannedJob = Readonly<{
  at: number;
  seat: number;
  kind: Kind;
  /** Selects the job's deduplication key by number. 3 means that the job has no key. */
  key: number;
  workMs: number;
  maxAttempts: number;
  /** The delay between the enqueue and an operator's cancellation. */
  cancelMs: number | undefined;
}>;

export type Interruptions = Readonly<{
  /**
   * The first request of this kind at or after the time `at` never returns. If `isApplied` is true, the store still
   * executes it.
   */
  hang: Readonly<{ at: number; request: Request; isApplied: boolean }>;
  /**
   * A network outage: no process can reach the store, which keeps running. If `isSilent` is true, calls hang instead of
   * failing.
   */
  partition: Readonly<{ at: number; milliseconds: number; isSilent: boolean }> | undefined;
}>;

export type Schedule = Readonly<{
  interruptions?: Interruptions;
  jobs: readonly PlannedJob[];
  faults: readonly (NetworkFault | undefined)[];
  /** A period in which the store is down. The store restarts afterwards. */
  outage: Readonly<{ at: number; milliseconds: number }> | undefined;
  pauses: readonly Readonly<{ at: number; seat: number; milliseconds: number }>[];
  /** The planned process crashes. */
  deaths: readonly Death<Site>[];
  /** The wall clock skew of each process. */
  skews: readonly [number, number, number];
}>;

export const FAULTS_END_MS = 260_000;

const lossy = drawnFaults(
  { none: 30, lost: 1 },
  [{ kind: 'refused' }, { kind: 'reply lost' }, { kind: 'reply lost' }],
  'delayed',
);
/** Faults that only affect replies, which are lost or slow. */
const deaf = fc.oneof(
  { weight: 9, arbitrary: fc.constant(undefined) },
  { weight: 1, arbitrary: fc.constant<NetworkFault>({ kind: 'reply lost' }) },
);
const slow = fc.oneof(
  { weight: 14, arbitrary: fc.constant(undefined) },
  { weight: 1, arbitrary: fc.nat(45_000).map((afterMs): NetworkFault => ({ kind: 'none', afterMs })) },
);
const at = fc.nat(FAULTS_END_MS - 130_000);
const seat = fc.nat(2);

export const schedules: fc.Arbitrary<Schedule> = fc.record({
  jobs: fc.array(
    fc.record({
      at: fc.oneof(fc.constant(1_000), at),
      seat,
      kind: fc.constantFrom<Kind>(
        'effect',
        'effect',
        'plain',
        'chain',
        'failing',
        'failing',
        'poison',
        'deaf',
      ),
      key: fc.constantFrom(0, 1, 3, 3, 3),
      workMs: fc.oneof(fc.constant(0), fc.nat(5_000), fc.nat(100_000)),
      maxAttempts: fc.constantFrom(3, 3, 5, 20),
      cancelMs: fc.option(fc.nat(60_000), { freq: 6, nil: undefined }),
    }),
    { minLength: 3, maxLength: 12 },
  ),
  faults: fc.oneof(
    fc.constant<readonly (NetworkFault | undefined)[]>([undefined]),
    ...[lossy, deaf, slow].map((fault) => fc.array(fault, { minLength: 1, maxLength: 80 })),
  ),
  outage: fc.option(fc.record({ at, milliseconds: fc.integer({ min: 5_000, max: 90_000 }) }), {
    freq: 2,
    nil: undefined,
  }),
  pauses: fc.array(fc.record({ at, seat, milliseconds: fc.integer({ min: 1_000, max: 135_000 }) }), {
    maxLength: 4,
  }),
  deaths: fc.array(fc.record({ place: fc.constantFrom(...sites), hit: fc.constantFrom(1, 1, 2, 3, 10) }), {
    maxLength: 4,
  }),
  skews: fc.tuple(
    fc.integer({ min: -60_000, max: 60_000 }),
    fc.integer({ min: -60_000, max: 60_000 }),
    fc.constant(0),
  ),
});

const plainJobs = (count: number, everyMs: number, workMs: number): PlannedJob[] =>
  Array.from({ length: count }, (_, index) => ({
    at: 1_000 + index * everyMs,
    seat: index % 3,
    kind: 'plain',
    key: 3,
    workMs,
    maxAttempts: 20,
    cancelMs: undefined,
  }));

const calm = { faults: [undefined], outage: undefined, pauses: [], deaths: [], skews: [0, 0, 0] } as const;

/** Fixed schedules for rare timings that random schedules seldom produce. */
export const directedSchedules: Schedule[] = [
  // Every seventh store reply takes 27 s, so it arrives just before the worker's call times out.
  {
    ...calm,
    jobs: plainJobs(12, 9_000, 25_000),
    faults: [{ kind: 'none', afterMs: 27_000 }, ...Array.from({ length: 6 }, () => undefined)],
  },
  // The processes are paused while the reply to a claim is in flight.
  {
    ...calm,
    jobs: plainJobs(12, 1_000, 0),
    faults: [{ kind: 'none', afterMs: 2_000 }],
    pauses: [0, 1, 2].map((paused) => ({ at: 10_500, seat: paused, milliseconds: 40_000 })),
  },
  // A store outage begins just after jobs are claimed, and ends before their leases are first renewed.
  { ...calm, jobs: plainJobs(3, 0, 25_000), outage: { at: 3_000, milliseconds: 3_000 } },
  // A replacement worker starts just as the store restarts, so that worker has not observed the outage.
  {
    ...calm,
    jobs: [
      ...plainJobs(6, 0, 100_000),
      ...plainJobs(1, 0, 0).map((job) => ({ ...job, at: 5_000, kind: 'poison' as const, workMs: 28_000 })),
    ],
    outage: { at: 7_000, milliseconds: 26_500 },
  },
];
