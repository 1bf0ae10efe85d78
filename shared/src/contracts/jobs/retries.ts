/** Job store contract cases for jobs that keep failing: how they are counted, and how they give way to other jobs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClaimedJob, type NewJob, PROMPT_RUNS } from '../../jobs/job.ts';
import type { ClaimLimits, ClaimQuery, Ending } from '../../jobs/job-store.ts';
import { ERROR, type JobKit, type JobsUnderTest, LEASE_MS } from './kit.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
const POLLED = { kind: 'failed', error: ERROR, delayMs: 1_000, counts: true } as const;
const FAILED: Ending = { ...POLLED, failingForMs: 0 };

export function retriesContract<Tx>(opened: () => JobsUnderTest<Tx>, kit: JobKit): void {
  const { roleOf, enqueue, settle, rescueAll, running } = kit;
  /** A store may remember the times of its last claim, which `age` does not change. */
  const claim = (role: string, change: Partial<ClaimQuery> = {}): Promise<readonly ClaimedJob[]> =>
    kit.claim(role, change, opened().another());
  const wait = async (milliseconds: number): Promise<void> => {
    await opened().age(milliseconds);
    await rescueAll();
  };
  const runAgain = async (job: ClaimedJob, ending: Ending, waitMs = 2_000): Promise<ClaimedJob> => {
    await settle(job, ending);
    await wait(waitMs);
    const [next] = await claim(job.role);
    assert.equal(next?.id, job.id);
    return next;
  };
  /** Returns a role whose jobs are due, and have failed often enough to give way. */
  const roleWithRetries = async (...jobs: readonly Partial<NewJob>[]): Promise<string> => {
    const role = roleOf();
    await enqueue(...jobs.map((job) => ({ role, kind: 'k', payload: 'retry', ...job })));
    for (let run = 0; run < PROMPT_RUNS; run += 1) {
      for (const job of await claim(role)) await settle(job, FAILED);
      await wait(MINUTE_MS);
    }
    return role;
  };
  const payloadsOf = (jobs: readonly ClaimedJob[]): readonly unknown[] => jobs.map(({ payload }) => payload);
  const within = (role: string, limits: ClaimLimits): Partial<ClaimQuery> => ({
    roles: [{ role, leaseMs: LEASE_MS, limits }],
  });

  for (const [name, limits] of [
    ['without limits', undefined],
    ['with limits', { running: 100 }],
  ] as const)
    test(`T37: retries take turns with the other jobs of a role ${name}`, async () => {
      const role = await roleWithRetries({}, {}, {});
      const query = { limit: 1, ...(limits && within(role, limits)) };
      const [first] = await claim(role, query);
      assert.equal(first?.payload, 'retry');
      await enqueue(...['a', 'b'].map((payload) => ({ role, kind: 'k', payload })));
      await wait(MINUTE_MS);
      const order: unknown[] = [];
      let lastRetryMs = first.claimedMs - MINUTE_MS;
      for (let count = 0; count < 4; count += 1) {
        const [job] = await claim(role, { ...query, lastRetryMs });
        order.push(job?.payload);
        if (job?.payload === 'retry') lastRetryMs = job.claimedMs;
        // A queue that is never empty must not starve the retries.
        await wait(1_000);
        lastRetryMs -= 1_000;
        await enqueue({ role, kind: 'k', payload: 'later' });
      }
      assert.ok(order.indexOf('b') <= 2 && order.includes('a'), `two retries ran first: ${order.join()}`);
      assert.ok(order.includes('retry'), `no retry ran: ${order.join()}`);
    });

  test('T37: retries fill every slot that no other job needs', async () => {
    const role = await roleWithRetries({}, {}, {}, {});
    assert.equal((await claim(role, { limit: 3 })).length, 3);
    assert.equal((await claim(role, { limit: 3 })).length, 1);
  });

  for (const option of ['starts', 'startsPerKey'] as const)
    test(`T37: retries leave the last start of ${option} to another job`, async () => {
      const limitKey = 'customer';
      const role = await roleWithRetries(...Array.from({ length: 5 }, () => ({ limitKey })));
      const query = within(role, { [option]: { most: 3, perMs: HOUR_MS } });
      assert.deepEqual(payloadsOf(await claim(role, query)), ['retry', 'retry']);
      assert.deepEqual(await claim(role, query), []);
      await enqueue({ role, kind: 'k', payload: 'healthy', limitKey });
      assert.deepEqual(payloadsOf(await claim(role, query)), ['healthy']);
    });

  test('T37: the retries of a key at its limit do not block the retries of another key', async () => {
    const role = await roleWithRetries(
      ...['a', 'a', 'a', 'b'].map((key) => ({ limitKey: key, payload: key })),
    );
    const query = { ...within(role, { startsPerKey: { most: 1, perMs: HOUR_MS } }), limit: 1 };
    const claimed = [await claim(role, query), await claim(role, query), await claim(role, query)].flat();
    assert.deepEqual(new Set(payloadsOf(claimed)), new Set(['a', 'b']));
    assert.equal(claimed.length, 2);
  });

  test('vitals() counts a job as failing after five failures and as stalled after an hour, unless it polls', async () => {
    // The failing jobs of other tests are then stalled, so their counts stay the same.
    await wait(HOUR_MS);
    const { failing: otherFailing = 0, stalled: otherStalled = 0 } = await opened().store.vitals(MINUTE_MS);
    const readCounts = async (): Promise<readonly number[]> => {
      const { failing = 0, stalled = 0 } = await opened().store.vitals(MINUTE_MS);
      return [failing - otherFailing, stalled - otherStalled];
    };
    let job = await running();
    for (let failures = 0; failures < 3; failures += 1) job = await runAgain(job, FAILED);
    assert.deepEqual(await readCounts(), [0, 0]);
    for (let failures = 3; failures < 5; failures += 1) job = await runAgain(job, FAILED);
    assert.deepEqual(await readCounts(), [1, 0]);
    job = await runAgain(job, FAILED, HOUR_MS);
    assert.deepEqual(await readCounts(), [1, 1]);
    job = await runAgain(job, POLLED);
    assert.deepEqual(await readCounts(), [0, 0]);
    job = await runAgain(job, { ...POLLED, failingForMs: HOUR_MS });
    assert.deepEqual(await readCounts(), [1, 1]);
    await settle(job, { kind: 'done' });
    assert.deepEqual(await readCounts(), [0, 0]);
  });

  test("a user's own limit of 100 attempts stays distinct from the default", async () => {
    const role = roleOf();
    await enqueue(
      { role, kind: 'k', payload: 'default' },
      { role, kind: 'k', payload: 'own', maxAttempts: 100 },
    );
    for (const job of await claim(role)) await settle(job, FAILED);
    await wait(MINUTE_MS);
    const limits = (await claim(role)).map((job) => [job.payload, [job.maxAttempts, job.hasOwnLimit]]);
    assert.deepEqual(Object.fromEntries(limits), { default: [100, undefined], own: [100, true] });
  });

  test('a job keeps its count of timeouts between runs, and a relaunch resets it', async () => {
    const timedOut: Ending = { ...POLLED, error: { code: 'RUN_TOO_LONG', text: 'too long' } };
    let job = await running();
    for (const ending of [timedOut, FAILED, timedOut]) job = await runAgain(job, ending);
    assert.equal(job.timeouts, 2);
    await settle(job, { kind: 'dead', error: ERROR });
    await opened().store.relaunch([job.id]);
    assert.deepEqual(
      (await claim(job.role)).map(({ timeouts, maxAttempts }) => [timeouts, maxAttempts]),
      [[undefined, 100]],
    );
  });
}
