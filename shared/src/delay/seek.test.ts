/** A seek and a redelivery both repeat a message's ID, but only a seek needs new tasks. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Middleware } from '../core/handler.ts';
import { ack, retry } from '../core/outcome.ts';
import { dedup } from '../dedup/dedup.ts';
import { policyConsumer, RETURN } from '../fixtures/policy-consumer.ts';
import { memoryThrottle, throttle } from '../policies/index.ts';
import { decodeDelayed } from '../tasks/task-body.ts';
import { memoryClaims, memoryTasks } from '../testing/index.ts';
import { retryLater } from './retry-later.ts';

/** A throttled handler succeeds. Any other handler fails, and has two retries. */
function setUp({ isThrottled = false, hasOnce = false, backlogMinutes = 0 }) {
  let tasks!: ReturnType<typeof memoryTasks>;
  const consumer = policyConsumer(
    ({ clock }) => {
      tasks = memoryTasks({ clock });
      // A user's wrapper must not hide the deduplication.
      const once: Middleware = (next) => dedup(memoryClaims({ clock }), { clock })(next).bind(undefined);
      return {
        retryLater: retryLater(tasks, { clock, topic: 'projects/p/topics/return', after: ['30m', '1h'] }),
        ...(isThrottled && { throttle: throttle(memoryThrottle({ clock }), { clock, limit: 1, per: '1m' }) }),
        ...(hasOnce && { once }),
      };
    },
    async () => (isThrottled ? ack() : retry(new Error('The webhook is down.'))),
  );
  const { clock, send, ago, runs } = consumer;
  const publishTime = ago(backlogMinutes);
  let returnCount = 0;
  return {
    runs,
    /** Delivers one message for each letter of `ids`, and lets a second pass. */
    deliver: async (ids: string, deliveryAttempt?: number) => {
      for (const id of ids) await send(id, { id, publishTime, ...(deliveryAttempt && { deliveryAttempt }) });
      await clock.advance(1_000);
    },
    runTasks: async (copies = 1) => {
      for (; returnCount < tasks.created.length; returnCount += 1) {
        const { message, dueTimeMs } = decodeDelayed(tasks.created[returnCount]!.body);
        await clock.advance(Math.max(dueTimeMs - clock.now(), 0));
        for (let copy = 0; copy < copies; copy += 1)
          await send(message.data, {
            attributes: message.attributes,
            subscription: RETURN,
            deliveryAttempt: 1,
          });
      }
    },
  };
}

test('throttled messages run again after each seek', async () => {
  const { deliver, runTasks, runs } = setUp({ isThrottled: true });
  for (let round = 0; round < 3; round += 1) {
    await deliver('abcd', 1);
    await runTasks();
  }
  assert.equal(runs.join(''), 'abcd'.repeat(3));
});

for (const [subject, hasOnce, attempt] of [
  ['a first delivery', false, 1],
  ['a redelivery with once', true, 2],
  ['an uncounted delivery with once', true, undefined],
] as const) {
  test(`after a seek, ${subject} gets its whole retry schedule again`, async () => {
    const { deliver, runTasks, runs } = setUp({ hasOnce });
    for (const expectedRuns of [3, 6]) {
      await deliver('a', attempt);
      await runTasks();
      assert.equal(runs.length, expectedRuns);
    }
  });
}

for (const [subject, options, attempt] of [
  ['a repeated first delivery of a fresh message', {}, 1],
  ['a redelivery with once after 15 minutes', { hasOnce: true, backlogMinutes: 15 }, 2],
  ['a redelivery without once in a backlog', { backlogMinutes: 120 }, 2],
] as const) {
  test(`${subject} starts no second retry schedule`, async () => {
    const { deliver, runTasks, runs } = setUp(options);
    await deliver('a', 1);
    await deliver('a', attempt);
    await runTasks();
    assert.equal(runs.length, 4);
  });
}

test('copies of the retries of a message from a backlog continue in one schedule', async () => {
  const { deliver, runTasks, runs } = setUp({ backlogMinutes: 120 });
  await deliver('a', 1);
  await runTasks(2);
  assert.equal(runs.length, 5);
});

test('a redelivered message of a throttled backlog runs once, with or without a delivery count', async () => {
  for (const [first, second] of [[1, 2], []]) {
    const { deliver, runTasks, runs } = setUp({ isThrottled: true, backlogMinutes: 30 });
    await deliver('abcd', first);
    await deliver('bcd', second);
    await runTasks();
    assert.equal(runs.join(''), 'abcd');
  }
});
