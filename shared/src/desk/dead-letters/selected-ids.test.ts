/** Tests that a message has one identity on every route, if its selector reads the `dedupId` that it replaces. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { policyVariables } from '../../config/index.ts';
import type { Attributes, Message } from '../../core/message.ts';
import { deskWorld } from '../../fixtures/desk-world.ts';
import { select } from '../../policies/select.ts';
import type { Selector } from '../../policies/selector.ts';
import { decodeDelayed } from '../../tasks/task-body.ts';
import { START_MS } from '../../testing/virtual-clock.ts';

const START = new Date(START_MS).toISOString();
const DUE = new Date(START_MS + 60_000).toISOString();
const PREFIXING = {
  function: ({ attributes }: Message) => `${attributes['shop']}:${attributes['dedupId']}`,
  list: ['attribute:shop', 'attribute:dedupId'],
};
const FALLING_BACK = {
  function: ({ attributes }: Message) => attributes['dedupId'] ?? attributes['invoice'],
  firstOf: { firstOf: ['attribute:dedupId', 'attribute:invoice'] },
};

function subscriber(dedupId: Selector) {
  const inFile = typeof dedupId === 'function' ? {} : { select: { dedupId } };
  const world = deskWorld({ select: select({ dedupId }) }, policyVariables(inFile));
  Object.assign(world.desk.description.functions[0]!, { kind: 'subscriber' });
  const ids: (string | undefined)[] = [];
  const handler = { isFailing: false };
  world.state.refuse = ({ attributes }) => {
    ids.push(attributes['dedupId']);
    return handler.isFailing ? 'BAD' : undefined;
  };
  return {
    ...world,
    ids,
    handler,
    /** Publishes a message, and returns it after its delay as the republisher does. */
    deliver: async (attributes: Attributes) => {
      const taskCount = world.queue.created.length;
      await world.publish('shop', 'a', attributes);
      await world.clock.advance(61_000);
      for (const { body } of world.queue.created.slice(taskCount))
        await world.publish('shop-return', 'a', decodeDelayed(body).message!.attributes);
    },
    replayFirst: () => {
      const batch = world.published.slice(0, 1);
      Object.assign(world.desk, {
        async *retained() {
          yield batch;
        },
      });
      const to = new Date(world.clock.now()).toISOString();
      return world.run('replay', { consumer: 'shop', from: START, to, wait: '10s' });
    },
    retry: () => world.run('dead-letters relaunch', { consumer: 'shop' }),
  };
}

for (const [name, selector] of Object.entries(PREFIXING)) {
  const reminder = { shop: 'berlin', dedupId: '17', deliverAt: DUE };

  test(`a ${name} drops the overdue copy of a delayed message`, async () => {
    const { deliver, effects } = subscriber(selector);
    await deliver(reminder);
    await deliver(reminder);
    assert.deepEqual(effects, ['a']);
  });

  test(`a ${name} drops the replay of a delayed message`, async () => {
    const { deliver, replayFirst, effects } = subscriber(selector);
    await deliver(reminder);
    await replayFirst();
    assert.deepEqual(effects, ['a']);
  });

  test(`a ${name} keeps the ID of a delayed message in Desk's retry`, async () => {
    const { deliver, retry, handler, ids } = subscriber(selector);
    handler.isFailing = true;
    await deliver(reminder);
    handler.isFailing = false;
    const { items } = await retry();
    assert.deepEqual([items[0]?.status, ids], ['done', [ids[0], ids[0]]]);
  });

  test(`a ${name} runs the delayed messages of two shops that share a dedupId`, async () => {
    const { deliver, effects } = subscriber(selector);
    for (const shop of ['berlin', 'paris']) await deliver({ shop, dedupId: '17', delay: '60' });
    assert.deepEqual(effects, ['a', 'a']);
  });

  test(`a ${name} drops a delayed copy that 0.15.0 has recorded under its twice selected ID`, async () => {
    const { deliver, effects } = subscriber(selector);
    // This message is recorded as 0.15.0 records the delayed one.
    await deliver({ shop: 'berlin', dedupId: name === 'list' ? '["berlin","17"]' : 'berlin:17' });
    await deliver({ shop: 'berlin', dedupId: '17', delay: '60' });
    assert.deepEqual(effects, ['a']);
  });
}

for (const [name, selector] of Object.entries(FALLING_BACK)) {
  test(`a ${name} does not select the ID that Desk gives a replayed message`, async () => {
    const { deliver, replayFirst, effects } = subscriber(selector);
    await deliver({ invoice: '17' });
    await replayFirst();
    assert.deepEqual(effects, ['a']);
  });

  test(`a ${name} does not select the ID that Desk gives Pub/Sub's own dead letter`, async () => {
    const world = subscriber(selector);
    await world.publish('dead', 'a', {
      invoice: '17',
      CloudPubSubDeadLetterSourceSubscription: 'shop',
      CloudPubSubDeadLetterSourceTopicPublishTime: START,
    });
    await world.retry();
    assert.deepEqual(world.ids, ['17']);
  });
}

test('a function that falls back to the message ID runs a message once in two replays', async () => {
  const world = subscriber(({ id, attributes }) => attributes['dedupId'] ?? id);
  await world.publish('missed', 'a');
  await world.replayFirst();
  await world.replayFirst();
  assert.deepEqual(world.effects, ['a']);
});
