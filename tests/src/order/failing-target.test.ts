/**
 * Runs the order simulation with a handler whose downstream service is down for one message. The message fails more
 * often than the attempt limit allows.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { type Clock, sleep } from '#shared/core/clock.ts';
import { TransientError } from '#shared/core/errors.ts';
import type { Handler } from '#shared/core/handler.ts';
import { identifierHash } from '#shared/core/hash.ts';
import { type LogFields, silent } from '#shared/core/log.ts';
import { SEED } from '#shared/fixtures/depth.ts';
import { checkPromises } from './invariants.ts';
import { MAX_ATTEMPTS, refOf, type Schedule } from './schedule.ts';
import { simulate } from './simulation.ts';

const NUMBERS = 4;
const FAILURES = MAX_ATTEMPTS + 2;

/**
 * Schedules without other faults. Only the downstream service's failures could use up an attempt or cause a stall
 * report.
 */
const plans: fc.Arbitrary<Schedule> = fc
  .record({
    seed: fc.nat(),
    workers: fc.integer({ min: 1, max: 3 }),
    duplicates: fc.constantFrom(0, 0.3),
    onPoison: fc.constantFrom('block', 'skip'),
    woken: fc.boolean(),
    spreadMs: fc.constantFrom(1, 2_000, 60_000),
    inTurn: fc.boolean(),
  })
  .map((drawn) => ({
    ...drawn,
    keys: 2,
    numbers: NUMBERS,
    faultRate: 0,
    conflicts: 0,
    failing: 0,
    fatal: 0,
    dropped: 0,
    resets: 0,
    operated: false,
    onGap: 'wait',
    repairs: false,
    large: false,
  }));

const DEPLOYMENT_FAULT = 'publishes to a missing topic';
const FAULTS: Readonly<Record<string, (clock: Clock, signal: AbortSignal) => Promise<never>>> = {
  'finds the memory full': () => Promise.reject(new TransientError('MEMORY_FULL', 'full')),
  [DEPLOYMENT_FAULT]: () => Promise.reject(new TransientError('TOPIC_NOT_FOUND', 'missing')),
  async 'times out'(clock, signal) {
    await sleep(clock, 3_600_000, signal);
    throw new Error('The target did not respond.');
  },
};

for (const [name, fail] of Object.entries(FAULTS)) {
  test(`W12: a handler that repeatedly ${name} uses no attempt, and its stream is reported as stalled`, async () => {
    const property = fc.asyncProperty(plans, fc.integer({ min: 1, max: NUMBERS }), async (plan, number) => {
      let failures = 0;
      const handler =
        (healthy: Handler, clock: Clock): Handler =>
        (message, context) => {
          if (message.data.toString() !== `key1#${number}` || failures === FAILURES)
            return healthy(message, context);
          failures += 1;
          return fail(clock, context.signal);
        };
      const errors: LogFields[] = [];
      const log = { ...silent, error: (_text: string, fields: LogFields = {}) => void errors.push(fields) };
      const run = await simulate(plan, { handler, log });
      checkPromises(plan, run);
      assert.deepEqual([failures, run.store.stateOf(refOf('key1'))?.last], [FAILURES, NUMBERS]);
      const faults = errors.filter(({ event }) => event === 'deployment_fault');
      assert.equal(faults.length, name === DEPLOYMENT_FAULT ? FAILURES - 2 : 0);
      const stalls = errors.filter(({ event }) => event === 'work_stalled');
      const stall = { work: 'stream', sequenceKey: identifierHash('key1'), sequence: number, attempts: 0 };
      assert.equal(stalls.length, 2);
      assert.partialDeepStrictEqual(stalls, [
        { ...stall, uncountedFailures: 5 },
        { ...stall, uncountedFailures: 6 },
      ]);
    });
    await fc.assert(property, { numRuns: 20, seed: SEED });
  });
}
