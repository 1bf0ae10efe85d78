/** Long retry delays of an app's subscriber that has a dead-letter policy and no `later`. */
import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { test } from 'node:test';
import { type PubSub, Transport } from '#shared/app/pubsub-transport.ts';
import { readSettings } from '#shared/app/settings.ts';
import type { AppClock } from '#shared/app/time.ts';
import { silent } from '#shared/core/log.ts';
import { ack, retry } from '#shared/core/outcome.ts';
import { emulators } from '#shared/environment/index.ts';
import { virtualClock } from '#shared/testing/index.ts';

const PUBSUB_GUARANTEES = JSON.stringify({
  version: 1,
  project: 'shop',
  firestore: { database: 'db', prefix: 'p' },
  subscribers: { deployed: { subscription: 'deployed', deadLetterTopic: 'dead' } },
});

const LARGE_DATA = Buffer.alloc(9 * 2 ** 20);

/** Returns the acks and nacks of the first minute. Without `limit`, the policy cannot be read. */
async function settlementsOf(name: string, concurrency: number, ids: readonly string[], limit?: number) {
  const clock = virtualClock();
  const subscription = Object.assign(new EventEmitter(), {
    name: `projects/shop/subscriptions/${name}`,
    pubsub: { projectId: 'shop' },
    setOptions: () => {},
    close: async () => {},
    async getMetadata() {
      if (limit === undefined) throw new Error('PERMISSION_DENIED');
      return [{ deadLetterPolicy: { deadLetterTopic: 'dead', maxDeliveryAttempts: limit } }];
    },
  });
  const receiver = new Transport({
    settings: readSettings({ PUBSUB_GUARANTEES }, {}),
    emulators: emulators({}),
    pubsub: { subscription: () => subscription } as unknown as PubSub,
    clock: { ...clock, observe: () => {} } as unknown as AppClock,
    log: silent,
  }).receive(
    subscription.name,
    async ({ id }) => (id === 'healthy' ? ack() : retry(new Error('429'), '5m')),
    {
      consumer: name,
      concurrency,
      maxWaiting: 1,
      log: silent,
    },
  );
  const settlements: string[] = [];
  const send = (id: string, deliveryAttempt: number): boolean =>
    subscription.emit('message', {
      id,
      deliveryAttempt,
      data: id.startsWith('large') ? LARGE_DATA : Buffer.from(id),
      attributes: {},
      publishTime: Object.assign(new Date(0), { getMicroseconds: () => 0, getNanoseconds: () => 0 }),
      ackWithResponse: async () => void settlements.push(`ack ${id}`),
      async nackWithResponse() {
        settlements.push(`nack ${id}`);
        clock.after(2_000, () => send(id, deliveryAttempt + 1));
      },
    });
  for (const id of ids) send(id, 1);
  await clock.advance(240_000);
  const result = [...settlements];
  await receiver.close();
  return result;
}

test('long retry delays fill 80% of the slots before a message is nacked early', async () => {
  const settlements = await settlementsOf('own', 5, ['a', 'b', 'c', 'd', 'e', 'f', 'healthy'], 5);
  assert.deepEqual(new Set(settlements), new Set(['nack f', 'ack healthy']));
});

test("large messages leave a fifth of the client's flow control to other messages", async () => {
  const ids = Array.from({ length: 9 }, (_, index) => `large ${index + 1}`);
  assert.deepEqual(new Set(await settlementsOf('own', 100, ids, 5)), new Set(['nack large 9']));
});

for (const [source, name, limit, expectedLimit] of [
  ['a readable policy', 'deployed', 8, 8],
  ["an unreadable policy of the config file's subscription", 'deployed', undefined, 100],
  ['an unreadable policy of another subscription', 'own', undefined, 5],
] as const) {
  test(`early nacks stop when one delivery attempt is left under ${source}`, async () => {
    assert.equal((await settlementsOf(name, 1, ['a', 'b'], limit)).length, expectedLimit - 2);
  });
}
