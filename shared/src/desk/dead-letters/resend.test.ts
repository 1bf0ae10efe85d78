/** Tests the predictions for old messages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deskWorld } from '../../fixtures/desk-world.ts';
import { predictResend } from './resend.ts';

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

test('if old numbers count as copies, so does their dead letter, unless the operator sends it unordered', async () => {
  const world = deskWorld({}, { ORDER_ON_UNKNOWN_STALE: 'ack' });
  for (let number = 1; number <= 105; number += 1)
    await world.publish('shop', 'text', { sequenceKey: 'k', sequence: String(number) });
  await world.publish('shop', 'other', { sequenceKey: 'k', sequence: '1' });
  const predict = async (options: object) =>
    (await world.ask('dead-letters relaunch', { consumer: 'shop', ...options })).items[0]?.class;
  assert.equal(await predict({}), 'duplicate');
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
