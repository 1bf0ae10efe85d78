import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compose } from '../core/compose.ts';
import { codeOf } from '../core/errors.ts';
import type { Attributes } from '../core/message.ts';
import { ack } from '../core/outcome.ts';
import { delay } from '../delay/delay.ts';
import { aContext, aMessage } from '../fixtures/deliveries.ts';
import { memoryLedger, memoryTasks, virtualClock } from '../testing/index.ts';
import { debounce } from './debounce.ts';
import { latest } from './latest.ts';
import { memoryLatest } from './latest/memory.ts';

/** Returns one consumer under three configs. Each delivers a message, and resolves with its ack reason or error code. */
function consumers() {
  const clock = virtualClock();
  const queue = memoryTasks({ clock });
  const ports = { clock, ledger: memoryLedger({ clock }), topic: 'projects/shop/topics/return' };
  const key = 'attribute:key';
  const consumer =
    (...stages: Parameters<typeof compose>[1]) =>
    async (id: string, attributes: Attributes, isReturn = false) => {
      const message = { ...aMessage(id, { attributes }), publishTime: new Date(clock.now()) };
      const outcome = await compose(async () => ack(), stages)(message, {
        ...aContext(clock),
        ...(isReturn && { isReturn }),
      });
      return outcome.kind === 'ack' ? outcome.reason : codeOf(outcome.error);
    };
  return {
    later: consumer(delay(queue, ports)),
    debounced: consumer(debounce(queue, { ...ports, key, wait: '1s', maxWait: '1s' })),
    newest: consumer(
      delay(queue, ports),
      latest(memoryLatest({ clock }), { key, version: 'attribute:v', clock }),
    ),
  };
}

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
  assert.equal(await newest('5', { delay: '1h' }), 'SELECTOR_FAILED');
  assert.equal(await newest('6', CANCEL), 'cancelled');
});
