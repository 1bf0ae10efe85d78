/** Tests the predictions for old messages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { storeUnavailable } from '../../core/errors.ts';
import { ack } from '../../core/outcome.ts';
import { dedup } from '../../dedup/dedup.ts';
import { deskWorld, topicOf } from '../../fixtures/desk-world.ts';
import { guarded } from '../../guarded.ts';
import { latest, memoryLatest } from '../../policies/index.ts';
import { notReadableError } from '../core/deployment.ts';
import { confirmResend, predictResend, resendMessage } from './resend.ts';

test('an old ordered message is predicted as a duplicate only if it has a receipt', async () => {
  const world = deskWorld();
  const attributesOf = (number: number) => ({
    sequenceKey: 'k',
    sequence: String(number),
    dedupId: `id-${number}`,
  });
  for (let number = 1; number <= 105; number += 1) await world.publish('shop', 'text', attributesOf(number));
  const receiver = world.desk.description.functions.find(({ consumer }) => consumer === 'shop');
  const predict = async (text: string, attributes: Record<string, string>) => {
    const message = {
      id: 'new',
      data: Buffer.from(text),
      attributes,
      publishTime: new Date(world.clock.now()),
    };
    return (await predictResend(world.desk, receiver, message)).class;
  };
  assert.equal(await predict('text', attributesOf(1)), 'duplicate');
  assert.equal(await predict('other', attributesOf(1)), 'late');
  assert.equal(await predict('text', { ...attributesOf(1), dedupId: 'other' }), 'late');
  assert.equal(await predict('text', { sequenceKey: 'k', sequence: '1' }), 'late');
});

test('if old numbers count as copies, their dead letter is late, and can be sent unordered', async () => {
  const world = deskWorld({}, { ORDER_ON_UNKNOWN_STALE: 'ack' });
  for (let number = 1; number <= 105; number += 1)
    await world.publish('shop', 'text', { sequenceKey: 'k', sequence: String(number) });
  await world.publish('shop', 'other', { sequenceKey: 'k', sequence: '1' });
  const predict = async (options: object) =>
    (await world.ask('dead-letters relaunch', { consumer: 'shop', ...options })).items[0]?.class;
  assert.equal(await predict({}), 'late');
  assert.equal(await predict({ unordered: true }), 'unordered');
});

test('a numbered message whose dedupId is done is still sent, unless its data differs', async () => {
  const world = deskWorld();
  await world.publish('shop', 'text', { dedupId: 'd' });
  const predict = (text: string) =>
    predictResend(world.desk, world.desk.description.functions[0], {
      id: 'new',
      data: Buffer.from(text),
      attributes: { dedupId: 'd', sequenceKey: 'k', sequence: '1' },
      publishTime: new Date(world.clock.now()),
    });
  assert.deepEqual(await predict('text'), {
    class: 'runs',
    note: 'its dedupId is done, so it only continues its stream',
  });
  assert.equal((await predict('other')).class, 'dedup-conflict');
});

const messageOf = (world, text: string, attributes: Record<string, string>) => ({
  id: 'new',
  data: Buffer.from(text),
  attributes,
  publishTime: new Date(world.clock.now()),
});

for (const error of [storeUnavailable('Redis is down.'), notReadableError('REDIS_URL is not set.')]) {
  test(`a numbered message is sent although the claim store fails with ${error.code}`, async () => {
    const world = deskWorld();
    const stores = world.desk.storesOf();
    world.desk.storesOf = () => ({ ...stores, claim: async () => Promise.reject(error) });
    const message = messageOf(world, 'text', { dedupId: 'd', sequenceKey: 'k', sequence: '1' });
    const { class: name } = await predictResend(world.desk, world.desk.description.functions[0], message);
    assert.equal(name, 'runs');
  });
}

test('a number below the start may have run, and its retry is not confirmed', async () => {
  const world = deskWorld({}, { ORDER_START: '5' });
  const [receiver] = world.desk.description.functions;
  const message = messageOf(world, 'text', { dedupId: 'd', sequenceKey: 'k', sequence: '2' });
  assert.equal((await predictResend(world.desk, receiver, message)).mayHaveRun, true);
  const route = { topic: receiver.returnTopic, consumer: 'shop', receiver };
  const { receipt } = await resendMessage(world.desk, route, message);
  assert.equal(
    await confirmResend(world.desk, { receipt, mayEndUnconfirmed: true, isOverdue: true }),
    undefined,
  );
});

test('a reused dedupId with the version that latest has completed is a conflict', async () => {
  const policy = { key: 'body:/key', version: 'body:/version', onTie: 'lastPublished' } as const;
  const world = deskWorld(
    {},
    { LATEST_KEY: policy.key, LATEST_VERSION: policy.version, LATEST_ON_TIE: policy.onTie },
  );
  const { clock, desk } = world;
  const stores = { ...desk.storesOf(), latest: memoryLatest({ clock }) };
  desk.storesOf = () => stores;
  const handler = guarded(async () => ack(), {
    publisher: desk.publisher,
    deadLetterTopic: topicOf('dead'),
    latest: latest(stores.latest, { ...policy, clock }),
    once: dedup(world.claims, { clock }),
  });
  world.subscribers.set(topicOf('shop'), ['shop', handler]);
  const bodyOf = (text: string) => JSON.stringify({ key: 'k', version: 1, text });
  await world.publish('shop', bodyOf('first'), { dedupId: 'd' });
  const predict = async (text: string) =>
    (
      await predictResend(
        desk,
        desk.description.functions[0],
        messageOf(world, bodyOf(text), { dedupId: 'd' }),
      )
    ).class;
  assert.deepEqual([await predict('first'), await predict('second')], ['duplicate', 'dedup-conflict']);
});

for (const [days, expected] of [
  [1, 'runs'],
  [9, 'beyond-records'],
] as const) {
  test(`a message that failed ${days} days ago after a delay of 14 days is predicted as ${expected}`, async () => {
    const world = deskWorld();
    const { clock, ask, state } = world;
    const timeAgo = (dayCount: number): string => new Date(clock.now() - dayCount * 86_400_000).toISOString();
    state.refuse = () => 'BROKEN';
    await world.publish('shop-return', 'text', {
      originPublishTime: timeAgo(days + 14),
      deliveredAfter: timeAgo(days),
    });
    assert.equal((await ask('dead-letters relaunch', { consumer: 'shop' })).items[0]?.class, expected);
  });
}
