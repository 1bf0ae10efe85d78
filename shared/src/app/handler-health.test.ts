import assert from 'node:assert/strict';
import { test } from 'node:test';
import { contextFor } from '../core/context.ts';
import { TransientError } from '../core/errors.ts';
import { silent } from '../core/log.ts';
import type { Message } from '../core/message.ts';
import { ack, deadLetter, type Outcome, retry } from '../core/outcome.ts';
import { orderedDelivery } from '../order/in-order.ts';
import { memoryStreams, virtualClock } from '../testing/index.ts';
import { logHandlerHealth } from './handler-health.ts';

const MESSAGE: Message = { id: '1', data: new Uint8Array(), attributes: {}, publishTime: new Date(0) };

function setUp(afterLine = (): void => {}) {
  const clock = virtualClock();
  const events: unknown[] = [];
  const middleware = logHandlerHealth({
    ...silent,
    info: (_, fields) => (events.push(fields?.['event']), afterLine()),
  });
  const run = (outcome: Outcome | Promise<Outcome>, signal = new AbortController().signal) =>
    middleware(async () => outcome)(MESSAGE, contextFor(clock, { consumer: 'hooks', signal }));
  return { clock, events, middleware, run };
}

test('a subscriber logs one success and one failure a minute', async () => {
  const { clock, events, run } = setUp();
  for (const [elapsedMs, expected] of [
    [0, 2],
    [59_999, 2],
    [1, 4],
  ] as const) {
    await clock.advance(elapsedMs);
    await Promise.all([run(ack()), run(retry(new Error('down')))]);
    assert.equal(events.length, expected);
  }
});

test('a duplicate, a throttled message and a dead letter are not logged', async () => {
  const { events, run } = setUp();
  for (const outcome of [ack('duplicate'), retry(new TransientError('THROTTLED', 'wait')), deadLetter('bad')])
    await run(outcome);
  assert.deepEqual(events, []);
});

test('a hung handler is a failure at its timeout, but not at a shutdown', () => {
  for (const [code, expected] of Object.entries({
    HANDLER_TIMEOUT: ['subscriber_failed'],
    DELIVERY_STOPPED: [],
  })) {
    const { events, run } = setUp();
    const controller = new AbortController();
    void run(new Promise(() => {}), controller.signal);
    controller.abort(new TransientError(code, 'aborted'));
    assert.deepEqual(events, expected);
  }
});

test('a handler that hangs in an ordered stream is a failure', async () => {
  const { clock, events, middleware } = setUp();
  const inOrder = orderedDelivery(memoryStreams({ clock }), { clock });
  const handler = inOrder.middleware(middleware(() => new Promise(() => {})));
  const message = { ...MESSAGE, attributes: { sequenceKey: 'a', sequence: '1' } };
  void handler(message, contextFor(clock, { consumer: 'hooks' }));
  await clock.advance(70_000);
  assert.deepEqual(events, ['subscriber_failed']);
});

test('a log that throws does not fail the message', async () => {
  const { run } = setUp(() => assert.fail('closed'));
  assert.deepEqual(await run(ack()), ack());
});
