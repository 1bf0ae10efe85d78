/**
 * Tests `orderingKeys` on a scripted subscription. Unlike the emulator, Google's server can send further messages of a
 * key while earlier ones are outstanding. tests/src/app/subscription-settings.test.ts uses the real client.
 */
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import test from 'node:test';
import type { Subscription } from '@google-cloud/pubsub';
import { sleep } from '#shared/core/clock.ts';
import { silent } from '#shared/core/log.ts';
import { ack, retry } from '#shared/core/outcome.ts';
import { keyOrder } from '#shared/receive/key-order.ts';
import { receive, type ReceiveOptions } from '#shared/receive/pubsub.ts';
import { virtualClock } from '#shared/testing/index.ts';

/** A message's key is its ID without the digits. Each handler takes a second, and fails once if its ID is in `failing`. */
function startReceiver(options: Partial<ReceiveOptions> = {}, failing: readonly string[] = []) {
  const clock = virtualClock();
  const subscription = Object.assign(new EventEmitter(), {
    name: 'projects/p/subscriptions/s',
    pubsub: { projectId: 'p' },
    setOptions() {},
    close: () => Promise.resolve(),
  });
  const events: string[] = [];
  const failingIds = new Set(failing);
  const receiver = receive(
    subscription as unknown as Subscription,
    async ({ id }) => {
      events.push(`start ${id}`);
      await sleep(clock, 1_000);
      return failingIds.delete(id) ? retry(new Error('down')) : ack();
    },
    { consumer: 'c', clock, log: silent, drainOnSigterm: false, orderingKeys: true, ...options },
  );
  return {
    receiver,
    subscription,
    send: (...ids: readonly string[]): void => {
      for (const id of ids) {
        subscription.emit('message', {
          id,
          orderingKey: id.replace(/\d+/, ''),
          data: Buffer.from(id),
          attributes: {},
          publishTime: Object.assign(new Date(0), { getMicroseconds: () => 0, getNanoseconds: () => 0 }),
          ackWithResponse: async () => void events.push(`ack ${id}`),
          nackWithResponse: async () => void events.push(`nack ${id}`),
        });
      }
    },
    /** Returns the events since the last call. */
    after: async (milliseconds: number): Promise<string> => {
      await clock.advance(milliseconds);
      return events.splice(0).join(', ');
    },
  };
}

test('a message that waits for its key takes no slot from other keys or from messages without a key', async () => {
  const { send, after } = startReceiver({ concurrency: 4 });
  send('a1', 'a2', 'a3', 'a4', 'b1', '1', '2');
  assert.equal(await after(0), 'start a1, start b1, start 1, start 2');
  assert.equal(await after(1_000), 'ack a1, start a2, ack b1, ack 1, ack 2');
});

test('without orderingKeys, the messages of one key run at once', async () => {
  const { send, after } = startReceiver({ orderingKeys: false });
  send('a1', 'a2');
  assert.equal(await after(0), 'start a1, start a2');
});

for (const maxWaiting of [0, 5]) {
  test(`with maxWaiting ${maxWaiting}, neither a queued message nor one in transit overtakes a failed message`, async () => {
    const { send, after } = startReceiver({ maxWaiting }, ['a1']);
    send('a1', 'a2');
    assert.equal(await after(1_050), 'start a1');
    send('a3');
    assert.equal(await after(50), 'nack a1');
    assert.equal(await after(100), 'nack a2, nack a3');
    send('a4', 'b1');
    assert.equal(await after(1_000), 'nack a4, start b1, ack b1');
    send('a1', 'a2', 'a5');
    assert.equal(await after(3_000), 'start a1, ack a1, start a2, ack a2, start a5, ack a5');
  });
}

test('a key whose failed message never returns continues with the next redelivery', async () => {
  const { send, after } = startReceiver({}, ['a1']);
  send('a1');
  await after(2_000);
  send('a2');
  assert.equal(await after(0), 'nack a2');
  send('a2');
  assert.equal(await after(1_000), 'start a2, ack a2');
});

test('a new message runs at once if its key last failed ten minutes ago', async () => {
  const { send, after } = startReceiver({}, ['a1']);
  send('a1');
  await after(602_000);
  send('a2');
  assert.equal(await after(0), 'start a2');
});

test('if more than 10,000 keys are closed, only the key with the oldest nack opens', () => {
  const keys = keyOrder(virtualClock(), true);
  for (let key = 0; key < 10_000; key += 1) keys.nacked({ id: 'failed', orderingKey: String(key) });
  for (const orderingKey of ['0', 'new']) keys.nacked({ id: 'failed', orderingKey });
  const openKeys = ['0', '1', '2', 'new'].filter((orderingKey) => keys.admit({ id: 'next', orderingKey }));
  assert.deepEqual(openKeys, ['1']);
});

test('a message that cannot be read is nacked, and the next message of its key does not overtake it', async () => {
  const { subscription, send, after } = startReceiver();
  subscription.prependOnceListener('message', (message: object) =>
    Object.assign(message, { publishTime: undefined }),
  );
  send('a1', 'a2');
  assert.equal(await after(1_000), 'nack a1, nack a2');
});

test('a message that is nacked after waiting for maxExtension takes the later messages of its key along', async () => {
  const { send, after } = startReceiver({ handlerTimeout: '1500ms', maxExtension: '1500ms' });
  send('a1', 'a2', 'a3');
  await after(1_200);
  send('a4');
  assert.equal(await after(2_000), 'nack a3, nack a4, ack a2');
});

test('close finishes the running message of a key and nacks the rest', async () => {
  const { send, after, receiver } = startReceiver();
  send('a1', 'a2', 'a3');
  await after(0);
  const closed = receiver.close();
  assert.equal(await after(2_000), 'nack a2, nack a3, ack a1');
  await closed;
});
