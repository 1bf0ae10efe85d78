/**
 * Tests delayed messages that are too large for a task, from the delay stage to the publisher. The tests also make each
 * call to the payload store, the queue and the publisher fail in turn.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deadLettering } from '#shared/dead-letter/dead-lettering.ts';
import { PermanentError } from '#shared/core/errors.ts';
import { compose } from '#shared/core/compose.ts';
import type { Context } from '#shared/core/handler.ts';
import { silent } from '#shared/core/log.ts';
import { LIMITS, type Message, messageBytes } from '#shared/core/message.ts';
import { ack, type Outcome } from '#shared/core/outcome.ts';
import { bytesOf } from '#shared/contracts/payload/store.ts';
import { memoryPayloads } from '#shared/payload/memory.ts';
import {
  DONE_CONTENT_RETENTION_MS,
  PAYLOAD_KEEP_MS,
  type PayloadStore,
  EXTRA_RETENTION_MS,
} from '#shared/payload/payload-store.ts';
import { opened } from '../payload/firestore-store.ts';
import { memoryPublisher } from '#shared/testing/memory-publisher.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';
import { delay } from '#shared/delay/delay.ts';
import { memoryTasks } from '#shared/tasks/memory.ts';
import { republish } from '#shared/delay/republish.ts';
import type { TaskAnswer } from '#shared/delay/task-response.ts';

const TOPIC = 'projects/p/topics/out';
const MINUTE_MS = 60_000;
const signal = new AbortController().signal;

/**
 * Returns a 10,000,000-byte message with non-UTF-8 data and 100 attributes, one of which is `delay`. An attribute has a
 * name of up to 256 bytes and a value of up to 1,024 bytes.
 */
function largest(publishTime: Date, seconds: number): Message {
  const attributes: Record<string, string> = { delay: String(seconds) };
  for (let n = 1; n < LIMITS.attributes; n += 1) attributes[`é${n}`.padEnd(255, 'k')] = 'ü'.repeat(512);
  const used = messageBytes({ data: Buffer.alloc(0), attributes });
  return { id: '7', data: bytesOf(LIMITS.messageBytes - used), attributes, publishTime };
}

function world(options: Readonly<{ payloads?: PayloadStore; maxAttempts?: number; startMs?: number }> = {}) {
  const clock = virtualClock(options.startMs);
  const queue = memoryTasks({ clock });
  const target = memoryPublisher();
  const dead = memoryPublisher();
  const memory = memoryPayloads({ clock });
  const payloads = options.payloads ?? memory;
  let refusal: PermanentError | undefined;
  const publisher: typeof target = {
    ...target,
    publish: (message) => (refusal === undefined ? target.publish(message) : Promise.reject(refusal)),
  };
  const deadLetters = deadLettering(dead, 'dead');
  const stage = compose(async () => ack(), [deadLetters, delay(queue, { clock, topic: TOPIC, payloads })]);
  const { maxAttempts } = options;
  const run = republish(
    { publisher, queue, deadLetters },
    {
      allowedTopics: [TOPIC],
      payloads,
      clock,
      log: silent,
      ...(maxAttempts !== undefined && { maxAttempts }),
    },
  );
  const context: Context = {
    consumer: 'c',
    source: 's',
    now: () => clock.now(),
    deadline: Number.MAX_SAFE_INTEGER,
    signal,
    log: silent,
  };
  const answers: number[] = [];
  return {
    clock,
    queue,
    target,
    dead,
    payloads,
    memory,
    answers,
    refuseWith: (error: PermanentError | undefined) => void (refusal = error),
    deliver: (message: Message): Promise<Outcome> => stage(message, context),
    run: (index: number, retryCount = 0): Promise<TaskAnswer> => {
      const task = queue.created[index];
      assert.ok(task !== undefined);
      return run({ body: task.body, etaMs: task.scheduleTimeMs, retryCount });
    },
    dispatch: () =>
      queue.dispatchTo(async (task, retryCount) => {
        const answer = await run({ body: task.body, etaMs: task.scheduleTimeMs, retryCount });
        answers.push(answer.status);
        return answer;
      }),
    /** Redelivers the message until it is acknowledged, as Pub/Sub does. */
    deliverUntilAck: async (message: Message): Promise<void> => {
      for (let tries = 0; tries < 5; tries += 1) {
        if ((await stage(message, context)).kind === 'ack') return;
      }
      assert.fail('not acknowledged');
    },
  };
}

const small = (publishTime: Date, change: Record<string, string> = {}): Message => ({
  id: '7',
  data: bytesOf(200_000),
  attributes: { delay: '60', dedupId: 'mine', ...change },
  publishTime,
});

for (const kind of ['memory', 'Firestore'] as const) {
  test(`B24, B25: a delayed message of Pub/Sub's maximum size arrives unchanged via the ${kind} payload store`, async () => {
    const server = kind === 'Firestore' ? await opened() : undefined;
    try {
      const { clock, deliver, dispatch, queue, target, run, memory } = world({
        ...(server !== undefined && { payloads: server.store, startMs: Date.now() }),
      });
      const message = largest(new Date(clock.now()), 60);
      assert.equal(messageBytes(message), LIMITS.messageBytes);
      assert.deepEqual(await deliver(message), ack('scheduled'));
      assert.ok((queue.created[0]?.body.length ?? Infinity) <= 102_400);
      if (server === undefined) {
        dispatch();
        await clock.advance(MINUTE_MS);
      } else {
        // Runs the task directly, because the virtual clock does not wait for Firestore's real-time responses.
        await clock.advance(MINUTE_MS);
        assert.deepEqual(await run(0), { status: 204 });
      }
      const { delay: _applied, ...attributes } = message.attributes;
      const [published] = target.published;
      assert.equal(target.published.length, 1);
      assert.ok(message.data.equals(published?.data ?? Buffer.alloc(0)));
      assert.deepEqual(published?.attributes, attributes);
      assert.equal(memory.calls(), server === undefined ? 3 : 0);
      server?.pass(DONE_CONTENT_RETENTION_MS + 1);
      await server?.store.sweep({ signal });
      assert.equal((await server?.storedBytes()) ?? 0, 0);
    } finally {
      await server?.close();
    }
  });
}

test('a large message arrives intact and not early if any store, queue or publish call fails', async () => {
  let cases = 0;
  for (const port of ['payloads', 'queue', 'publisher'] as const) {
    for (const how of ['refused', 'reply lost'] as const) {
      for (let call = 1; call <= 3; call += 1) {
        const { clock, deliverUntilAck, dispatch, queue, target, memory, dead } = world();
        if (port === 'payloads') memory.failOn(call, how);
        else if (port === 'queue') queue.failOn(call, how);
        else target.failOn(call, how);
        const what = `${port} call ${call}: ${how}`;
        const message = small(new Date(clock.now()));
        await deliverUntilAck(message);
        // Delivers the message again, as if the acknowledgement was lost.
        await deliverUntilAck(message);
        dispatch();
        await clock.advance(MINUTE_MS - 1);
        assert.equal(target.published.length, 0, what);
        await clock.advance(MINUTE_MS);
        const repeats = port === 'publisher' && how === 'reply lost' && call === 1 ? 2 : 1;
        assert.equal(target.published.length, repeats, what);
        for (const { data, attributes } of target.published) {
          assert.ok(message.data.equals(data), what);
          assert.equal(attributes['dedupId'], 'mine');
        }
        assert.equal(queue.pending(), 0, what);
        assert.equal(dead.published.length, 0, what);
        await clock.advance(PAYLOAD_KEEP_MS + DONE_CONTENT_RETENTION_MS + EXTRA_RETENTION_MS);
        await memory.sweep({ signal });
        assert.equal(memory.stored(), 0, what);
        cases += 1;
      }
    }
  }
  assert.equal(cases, 18);
});

test('a failure to mark the payload as done causes no second publish, and the payload expires', async () => {
  for (const how of ['refused', 'reply lost'] as const) {
    const { clock, deliver, run, target, memory } = world();
    await deliver(small(new Date(clock.now())));
    await clock.advance(MINUTE_MS);
    memory.failOn(3, how);
    assert.deepEqual(await run(0), { status: 204 });
    assert.equal(target.published.length, 1);
    await clock.advance(PAYLOAD_KEEP_MS + 2 * DONE_CONTENT_RETENTION_MS);
    await memory.sweep({ signal });
    assert.equal(memory.stored(), 0);
  }
});

test('a task that reruns after its delivery publishes nothing, even after the payload is deleted', async () => {
  const { clock, deliver, run, target, dead, memory } = world();
  await deliver(small(new Date(clock.now())));
  await clock.advance(MINUTE_MS);
  for (const pause of [0, 0, DONE_CONTENT_RETENTION_MS + 1, 30 * DONE_CONTENT_RETENTION_MS]) {
    await clock.advance(pause);
    await memory.sweep({ signal });
    assert.deepEqual(await run(0), { status: 204 });
    assert.equal(target.published.length, 1);
  }
  assert.equal(dead.published.length, 0);
});

test('two concurrent runs of a task both succeed and publish the same dedupId', async () => {
  const { clock, deliver, run, target } = world();
  await deliver(small(new Date(clock.now())));
  await clock.advance(MINUTE_MS);
  assert.deepEqual(await Promise.all([run(0), run(0, 1)]), [{ status: 204 }, { status: 204 }]);
  assert.deepEqual(
    new Set(target.published.map(({ attributes }) => attributes['dedupId'])),
    new Set(['mine']),
  );
});

test('a redelivered source message never creates a task without its payload', async () => {
  const { clock, deliver, run, queue, target, dead, memory } = world();
  const message = small(new Date(clock.now()));
  await deliver(message);
  await deliver(message);
  assert.equal(memory.stored(), 1);
  assert.equal(queue.created.length, 1);
  await clock.advance(MINUTE_MS);
  await Promise.all([run(0), deliver(message)]);
  await clock.advance(40 * DONE_CONTENT_RETENTION_MS);
  await memory.sweep({ signal });
  // By now the queue has forgotten the task's name, so it no longer rejects a duplicate. The redelivery therefore
  // creates a second, identical task.
  assert.deepEqual(await deliver(message), ack('scheduled'));
  await run(queue.created.length - 1);
  assert.equal(target.published.length, 2);
  assert.equal(new Set(target.published.map(({ attributes }) => attributes['dedupId'])).size, 1);
  assert.equal(dead.published.length, 0);
});

test('a ten-year delay reads the payload only in its last task, and delivers it intact', async () => {
  const { clock, deliver, dispatch, queue, target, memory } = world();
  const message = small(new Date(clock.now()), { delay: '315360000' });
  await deliver(message);
  dispatch();
  const years = clock.now() + 315_360_000_000;
  while (clock.now() < years - 1) {
    assert.equal(target.published.length, 0);
    await clock.advance(Math.min(23 * DONE_CONTENT_RETENTION_MS, years - 1 - clock.now()));
    await memory.sweep({ signal });
  }
  assert.equal(memory.calls(), 1);
  await clock.advance(1);
  assert.equal(queue.created.length, 159);
  assert.ok(message.data.equals(target.published[0]?.data ?? Buffer.alloc(0)));
});

test('the republisher returns 409 while the payload store is down, and then publishes', async () => {
  const { clock, deliver, dispatch, target, memory, answers } = world();
  await deliver(small(new Date(clock.now())));
  for (const call of [2, 3]) memory.failOn(call, 'refused');
  dispatch();
  await clock.advance(MINUTE_MS + 10_000);
  assert.deepEqual(answers, [409, 409, 204]);
  assert.equal(target.published.length, 1);
});

test("a missing payload causes one PAYLOAD_MISSING dead letter with the task's attributes", async () => {
  const { clock, deliver, run, target, dead, memory } = world();
  await deliver(small(new Date(clock.now()), { tenant: 'a' }));
  await clock.advance(PAYLOAD_KEEP_MS + 2 * DONE_CONTENT_RETENTION_MS);
  await memory.sweep({ signal });
  assert.deepEqual(await run(0), { status: 200 });
  assert.equal(target.published.length, 0);
  const [letter] = dead.published;
  assert.equal(letter?.attributes['deadLetterReason'], 'PAYLOAD_MISSING');
  assert.match(letter?.attributes['deadLetterError'] ?? '', /Payload [A-Za-z0-9_-]{43} does not exist/);
  assert.equal(letter?.attributes['dedupId'], 'mine');
  assert.equal(letter?.attributes['tenant'], 'a');
  assert.equal(letter?.data.length, 0);
});

test('an unpublishable message is dead-lettered with its data before its payload is marked as done', async () => {
  const { clock, deliver, run, target, dead, memory, refuseWith } = world();
  const message = small(new Date(clock.now()));
  await deliver(message);
  await clock.advance(MINUTE_MS);
  refuseWith(new PermanentError('PUBLISH_REFUSED', 'deleted'));
  dead.failOn(1, 'refused');
  assert.deepEqual(await run(0), { status: 409 });
  assert.deepEqual(await run(0), { status: 200 });
  assert.ok(message.data.equals(dead.published[0]?.data ?? Buffer.alloc(0)));
  assert.equal(dead.published[0]?.attributes['deadLetterReason'], 'PUBLISH_REFUSED');
  refuseWith(undefined);
  assert.deepEqual(await run(0), { status: 204 });
  assert.equal(target.published.length, 0);
  await clock.advance(DONE_CONTENT_RETENTION_MS + 1);
  await memory.sweep({ signal });
  assert.equal(memory.stored(), 0);
});

test('a task is dead-lettered and its payload kept if the store and queue are down on its last attempts', async () => {
  const { clock, deliver, run, dead, memory, queue } = world({ maxAttempts: 3 });
  await deliver(small(new Date(clock.now())));
  await clock.advance(MINUTE_MS);
  for (const call of [2, 3, 4]) memory.failOn(call, 'refused');
  queue.failOn(2, 'refused');
  assert.deepEqual(await run(0, 0), { status: 409 });
  assert.deepEqual(await run(0, 1), { status: 200 });
  assert.equal(dead.published[0]?.attributes['deadLetterReason'], 'STORE_UNAVAILABLE');
  await clock.advance(DONE_CONTENT_RETENTION_MS + 1);
  await memory.sweep({ signal });
  assert.equal(memory.stored(), 1);
});

test('a new task replaces a task that reaches its last attempts while the payload store is down', async () => {
  const { clock, deliver, run, dead, memory, queue, target } = world({ maxAttempts: 3 });
  await deliver(small(new Date(clock.now())));
  await clock.advance(MINUTE_MS);
  for (const call of [2, 3]) memory.failOn(call, 'refused');
  assert.deepEqual(await run(0, 0), { status: 409 });
  assert.deepEqual(await run(0, 1), { status: 204 });
  await clock.advance(MINUTE_MS);
  assert.deepEqual(await run(1), { status: 204 });
  assert.deepEqual(await run(2), { status: 204 });
  assert.deepEqual([target.published.length, dead.published.length, queue.created.length], [1, 0, 3]);
});
