import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compose } from '../core/compose.ts';
import { codeOf } from '../core/errors.ts';
import type { Attributes } from '../core/message.ts';
import { ack } from '../core/outcome.ts';
import { delay } from '../delay/delay.ts';
import { aContext, aMessage } from '../fixtures/deliveries.ts';
import { decodeDelayed } from '../tasks/task-body.ts';
import { memoryLedger, memoryTasks, virtualClock } from '../testing/index.ts';
import { debounce } from './debounce.ts';
import { latest } from './latest.ts';
import { memoryLatest } from './latest/memory.ts';

/** Returns one consumer under several configs. Each delivers a message, and resolves with its ack reason or error code. */
function consumers() {
  const clock = virtualClock();
  const queue = memoryTasks({ clock });
  const ports = { clock, ledger: memoryLedger({ clock }), topic: 'projects/shop/topics/return' };
  const key = 'attribute:key';
  const handled: Attributes[] = [];
  const consumer =
    (...stages: Parameters<typeof compose>[1]) =>
    async (id: string, attributes: Attributes, isReturn = false) => {
      const message = { ...aMessage(id, { attributes }), publishTime: new Date(clock.now()) };
      const outcome = await compose(async (received) => (handled.push(received.attributes), ack()), stages)(
        message,
        {
          ...aContext(clock),
          ...(isReturn && { isReturn }),
        },
      );
      return outcome.kind === 'ack' ? outcome.reason : codeOf(outcome.error);
    };
  const newestWins = latest(memoryLatest({ clock }), { key, version: 'attribute:v', clock });
  return {
    handled,
    byTime: consumer(
      delay(queue, ports),
      latest(memoryLatest({ clock }), { key, version: 'attribute:originPublishTime', clock }),
    ),
    lastTask: () => decodeDelayed(queue.created.at(-1)!.body).message.attributes,
    later: consumer(delay(queue, ports)),
    upstream: consumer(
      (next) => (message, context) => next(message, { ...context, consumer: 'upstream' }),
      delay(queue, ports),
    ),
    wrapped: consumer(delay(queue, ports), (next) => {
      const stage = newestWins(next);
      return (message, context) => ('key' in message.attributes ? stage : next)(message, context);
    }),
    debounced: consumer(debounce(queue, { ...ports, key, wait: '1s', maxWait: '1s' })),
    newest: consumer(delay(queue, ports), newestWins),
  };
}

const RECURRING = { scheduleKey: 'daily', scheduleCron: '@daily' };
const CANCEL = { scheduleKey: 'k', cancel: 'true' };

test("the cancellation of an earlier schedule does not drop its key's debounced message", async () => {
  const { later, debounced } = consumers();
  await later('1', { scheduleKey: 'k', delay: '1h' });
  assert.equal(await debounced('3', CANCEL), 'cancelled');
  assert.equal(await debounced('2', { key: 'k' }), 'scheduled');
});

test('debounce dead-letters the cancellation of a burst or of an unknown key', async () => {
  const { debounced } = consumers();
  assert.equal(await debounced('1', CANCEL), 'INVALID_ATTRIBUTE');
  await debounced('2', { key: 'k' });
  assert.equal(await debounced('3', CANCEL), 'INVALID_ATTRIBUTE');
});

test('latest runs a message without a version only if it was already waiting', async () => {
  const { newest } = consumers();
  const due = { deliveredAfter: '2030-01-01T00:00:00Z' };
  assert.equal(await newest('1', due, true), 'handled');
  assert.equal(await newest('2', { retryAttempt: '1' }, true), 'handled');
  assert.equal(await newest('3', { ...due, retryAttempt: '0' }, true), 'SELECTOR_FAILED');
  assert.equal(await newest('4', due), 'SELECTOR_FAILED');
  assert.equal(await newest('5', CANCEL), 'cancelled');
});

test('a new delayed message needs its version only when it returns to latest', async () => {
  const { newest, wrapped, lastTask, handled } = consumers();
  assert.equal(await newest('1', { delay: '1h' }), 'scheduled');
  assert.equal(await newest('2', lastTask(), true), 'SELECTOR_FAILED');
  assert.equal(await wrapped('3', { delay: '1h' }), 'scheduled');
  assert.equal(await wrapped('4', lastTask(), true), 'handled');
  assert.deepEqual([handled[0]?.['resentAs'], handled[0]?.['retryAttempt']], [undefined, undefined]);
  assert.equal(await wrapped('5', RECURRING), 'scheduled');
  assert.equal(await wrapped('6', { ...RECURRING, key: 'k', v: '1' }), 'INVALID_ATTRIBUTE');
});

test("latest runs an older occurrence only if it belongs to the consumer's own schedule", async () => {
  const { later, upstream, newest, lastTask } = consumers();
  await newest('1', { key: 'k', v: '2' });
  for (const [scheduler, expected] of [
    [later, 'handled'],
    [upstream, 'stale'],
  ] as const) {
    await scheduler('2', { ...RECURRING, key: 'k', v: '1' });
    assert.equal(await newest('3', { ...lastTask(), retryAttempt: '1' }, true), expected);
  }
});

test('latest compares the occurrences of a schedule whose time is the version', async () => {
  const { later, byTime, lastTask } = consumers();
  await later('1', { ...RECURRING, key: 'k' });
  assert.equal(await byTime('2', { key: 'k', originPublishTime: '2040-01-01T00:00:00Z' }), 'handled');
  assert.equal(await byTime('3', lastTask(), true), 'stale');
});
