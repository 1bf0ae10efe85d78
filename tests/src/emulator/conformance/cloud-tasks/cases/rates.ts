/** How many tasks a queue dispatches, and when. */
import assert from 'node:assert/strict';
import { createTask, later, openQueue, seconds, section, times, type TasksCase } from '../section.ts';
import { PITFALLS, RATE_LIMITS } from '../sources.ts';
import type { TasksWorld } from '../world.ts';

const of = section('Rate limits');
const HOUR_MS = 3_600_000;

async function create(world: TasksWorld, count: number): Promise<void> {
  for (let n = 0; n < count; n += 1) await createTask(world);
}
const countAt = (at: readonly number[], milliseconds: number): number =>
  at.filter((ms) => ms <= milliseconds).length;

export const rateCases: readonly TasksCase[] = [
  of(
    'a queue with a rate limit of 1 dispatches an initial burst, and then one task per second',
    RATE_LIMITS,
    async (world) => {
      const { rateLimits } = await openQueue(world, { rateLimits: { maxDispatchesPerSecond: 1 } });
      await create(world, 100);
      const from = world.now();
      await world.pass(HOUR_MS);
      const at = times(world, from);
      const burst = rateLimits['maxBurstSize'] ?? 0;
      assert.equal(countAt(at, 0), burst);
      assert.deepEqual(
        at.slice(burst),
        Array.from({ length: 100 - burst }, (_, n) => (n + 1) * 1_000),
      );
    },
  ),
  of(
    'a queue with a rate limit of 0.1 dispatches one task every 10 seconds after its burst',
    RATE_LIMITS,
    async (world) => {
      await openQueue(world, { rateLimits: { maxDispatchesPerSecond: 0.1 } });
      await create(world, 13);
      const from = world.now();
      await world.pass(HOUR_MS);
      assert.deepEqual(times(world, from).slice(-3), [10_000, 20_000, 30_000]);
    },
  ),
  of(
    'a queue at the maximum rate of 500 dispatches a burst, and then one task every 2 ms',
    RATE_LIMITS,
    async (world) => {
      const { rateLimits } = await openQueue(world, { rateLimits: { maxDispatchesPerSecond: 500 } });
      await world.call('PauseQueue', { name: world.queue });
      await create(world, 120);
      await world.call('ResumeQueue', { name: world.queue });
      const from = world.now();
      await world.pass(1_000);
      const burst = rateLimits['maxBurstSize'] ?? 0;
      const rest = Array.from({ length: 120 - burst }, (_, n) => (n + 1) * 2);
      assert.deepEqual(times(world, from).slice(burst), rest);
    },
  ),
  of('the token bucket refills up to the burst size while the queue is idle', RATE_LIMITS, async (world) => {
    const { rateLimits } = await openQueue(world, { rateLimits: { maxDispatchesPerSecond: 1 } });
    const burst = rateLimits['maxBurstSize'] ?? 0;
    await create(world, burst);
    await world.pass(HOUR_MS);
    await create(world, burst + 1);
    await world.pass(0);
    assert.equal(world.target.received.length, 2 * burst);
  }),
  of("retries count against a queue's rate limit like first attempts", RATE_LIMITS, async (world) => {
    await openQueue(world, {
      rateLimits: { maxDispatchesPerSecond: 1 },
      retryConfig: { minBackoff: seconds(1), maxBackoff: seconds(1), maxAttempts: 2 },
    });
    world.target.answer.with = () => 500;
    await create(world, 10);
    const from = world.now();
    await world.pass(HOUR_MS);
    const at = times(world, from);
    assert.deepEqual([at.length, countAt(at, 5_000), countAt(at, 10_000)], [20, 15, 20]);
  }),
  of('a queue never has more attempts in flight than maxConcurrentDispatches', RATE_LIMITS, async (world) => {
    await openQueue(world, { rateLimits: { maxConcurrentDispatches: 3 } });
    world.target.answer.with = () => 'hang';
    await create(world, 5);
    await world.pass(1_000);
    assert.equal(world.target.received.length, 3);
  }),
  of('a finished attempt frees its concurrency slot for the next task', RATE_LIMITS, async (world) => {
    await openQueue(world, { rateLimits: { maxConcurrentDispatches: 1 } });
    await create(world, 5);
    await world.pass(0);
    assert.equal(world.target.received.length, 5);
  }),
  of('each queue has separate rate limits', RATE_LIMITS, async (world) => {
    await openQueue(world, { rateLimits: { maxDispatchesPerSecond: 0.001 } });
    await openQueue(world, {}, 'fast');
    await create(world, 11);
    const parent = `${world.parent}/queues/fast`;
    for (let n = 0; n < 11; n += 1)
      await world.call('CreateTask', { parent, task: { httpRequest: { url: `${world.target.url}/fast` } } });
    await world.pass(0);
    const paths = world.target.received.map(({ url }) => url);
    assert.deepEqual(
      [paths.filter((path) => path === '/').length, paths.filter((path) => path === '/fast').length],
      [10, 11],
    );
  }),
  // Cloud Tasks does not guarantee a dispatch order, so the test sorts the task IDs. The embedded server sends the
  // earliest schedule time first if all tasks are due and it dispatches one at a time.
  of('a queue dispatches each scheduled task exactly once, in any order', PITFALLS, async (world) => {
    await openQueue(world);
    for (const [id, milliseconds] of [
      ['late', 3_000],
      ['early', 1_000],
      ['middle', 2_000],
    ] as const) {
      await createTask(world, { scheduleTime: later(world, milliseconds) }, id);
    }
    await world.pass(10_000);
    const ids = world.target.received.map(({ headers }) => headers['x-cloudtasks-taskname']);
    assert.deepEqual(ids.map(String).toSorted(), ['early', 'late', 'middle']);
  }),
];
