/**
 * Simulates two faults: a store call that never returns, and a network outage that outlasts a lease while the store
 * keeps running. They may delay jobs, but every job must still complete, because the schedules contain no other faults.
 */
import fc from 'fast-check';
import type { Clock } from '#shared/core/clock.ts';
import { storeUnavailable } from '#shared/core/errors.ts';
import type { JobTable } from '#shared/jobs/memory/table.ts';
import type { Network } from '#shared/outbox/memory/table.ts';
import type { Violation } from './invariants.ts';
import type { Interruptions, Kind, Schedule } from './schedule.ts';

/**
 * How soon all jobs must finish after the last fault and the last enqueue. It allows for a 30 s call timeout, a 60 s
 * backoff and two rounds of jobs that take 40 s.
 */
const RECOVERY_MS = 170_000;

const at = fc.nat(60_000);

export const interruptedSchedules: fc.Arbitrary<Schedule> = fc.record({
  jobs: fc.array(
    fc.record({
      at: fc.oneof(fc.constant(1_000), at),
      seat: fc.nat(2),
      kind: fc.constantFrom<Kind>('effect', 'plain', 'chain'),
      key: fc.constant(3),
      workMs: fc.oneof(fc.nat(5_000), fc.integer({ min: 20_000, max: 40_000 })),
      maxAttempts: fc.constant(1),
      cancelMs: fc.constant(undefined),
    }),
    { minLength: 3, maxLength: 12 },
  ),
  faults: fc.constant([undefined]),
  outage: fc.constant(undefined),
  pauses: fc.constant([]),
  deaths: fc.constant([]),
  skews: fc.constant([0, 0, 0] as const),
  interruptions: fc.record({
    hang: fc.record({
      at: fc.oneof(fc.constant(1_001), at),
      request: fc.constantFrom('exchange', 'exchange', 'adopt', 'begin', 'commit', 'rescue', 'tidy'),
      isApplied: fc.boolean(),
    }),
    partition: fc.option(
      fc.record({ at, milliseconds: fc.integer({ min: 31_000, max: 120_000 }), isSilent: fc.boolean() }),
      { freq: 3, nil: undefined },
    ),
  }),
});

const never = (): Promise<never> => new Promise(() => {});

export type Interrupter = Readonly<{
  wrap(network: Network): Network;
  /** Returns a violation for each job that is late or dead. Call it after the schedule has ended. */
  violations(table: JobTable): readonly Violation[];
}>;

export function interrupter(clock: Clock, { interruptions, jobs }: Schedule): Interrupter {
  if (interruptions === undefined) return { wrap: (network) => network, violations: () => [] };
  const { hang, partition }: Interruptions = interruptions;
  const startMs = clock.now() - clock.monotonic();
  const partitionEndMs = partition === undefined ? 0 : partition.at + partition.milliseconds;
  let hungAtMs: number | undefined;

  return {
    wrap: (network) => (request, send) => {
      const nowMs = clock.monotonic();
      if (partition !== undefined && nowMs >= partition.at && nowMs < partitionEndMs) {
        // A `get` request fails instead of hanging. It is the handler's own query, so only `runTimeout` would end the
        // hang.
        const isSilent = partition.isSilent && request !== 'get';
        return isSilent ? never() : Promise.reject(storeUnavailable('the network is down'));
      }
      if (hungAtMs !== undefined || request !== hang.request || nowMs < hang.at)
        return network(request, send);
      hungAtMs = nowMs;
      return hang.isApplied ? network(request, send).then(never) : never();
    },
    violations(table) {
      const deadlineMs = Math.max(hungAtMs ?? 0, partitionEndMs, ...jobs.map((job) => job.at)) + RECOVERY_MS;
      const late = [
        ...table.jobs.values(),
        ...table.log.filter((row) => row.finishedMs - startMs > deadlineMs),
      ];
      return [
        ...late.map(({ id }): Violation => ({ invariant: 'jobs end soon after a fault', text: `job ${id}` })),
        ...[...table.dead].map(
          ([id, { reason }]): Violation => ({
            invariant: 'no healthy job is dead',
            text: `job ${id}: ${reason.code}`,
          }),
        ),
      ];
    },
  };
}
