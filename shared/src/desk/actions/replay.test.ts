/** What a replay makes of messages that are hard to tell apart. `tests/src/desk` replays from a topic's real retention. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Message } from '../../core/message.ts';
import { deskWorld, topicOf } from '../../fixtures/desk-world.ts';
import type { Report } from './plan-report.ts';

/** One batch with one publish time, which the function misses unless `isDelivered`. The retention gives it back reversed. */
async function afterBatch(messages: readonly Partial<Message>[], isDelivered = false) {
  const world = deskWorld();
  const { clock, desk } = world;
  const from = new Date(clock.now()).toISOString();
  const topic = topicOf(isDelivered ? 'shop' : 'missed');
  for (const [index, message] of messages.entries())
    await desk.publisher.publish({ topic, data: Buffer.from(`${index}`), attributes: {}, ...message });
  const batch = world.published.toReversed();
  Object.assign(desk, {
    async *retained() {
      yield batch;
    },
  });
  await clock.advance(1_000);
  const period = { consumer: 'shop', from, to: new Date(clock.now()).toISOString() };
  return {
    ...world,
    dryRun: () => world.ask('replay', { ...period, unverified: true }),
    schedule: async () => JSON.stringify(await world.ask('schedules show', { key: 'k' })),
    deadLetterByPolicy: (data: string) =>
      world.publish('dead', data, {
        CloudPubSubDeadLetterSourceSubscription: 'shop',
        CloudPubSubDeadLetterSourceTopicPublishTime: from,
      }),
  };
}

const classesOf = ({ items }: Report) => items.map((item) => item.class).toSorted();
const SCHEDULE = { attributes: { scheduleKey: 'k', deliverAt: '2030-02-01T00:00:00Z' } };
const REPLACEMENT = { attributes: { scheduleKey: 'k', deliverAt: '2030-03-01T00:00:00Z' } };
const CANCEL = { attributes: { scheduleKey: 'k', cancel: 'true' } };

test("leaves a message that the subscription's policy dead-lettered to its relaunch", async () => {
  const world = await afterBatch([{}, {}]);
  await world.deadLetterByPolicy('0');
  assert.deepEqual(classesOf(await world.apply(await world.dryRun())), ['dead-letter', 'runs']);
  await world.run('dead-letters relaunch', { consumer: 'shop' });
  assert.deepEqual(classesOf(await world.dryRun()), ['dead-letter', 'duplicate']);
  assert.deepEqual(world.effects, ['1', '0']);
});

test('equal messages of one batch stay two dead letters, however often they are delivered', async () => {
  const world = await afterBatch([]);
  for (const data of ['same', 'same']) await world.deadLetterByPolicy(data);
  const [, keep] = world.subscribers.get(topicOf('dead'))!;
  for (const again of world.published) await world.clock.until(keep(again, world.contextOf('shop')));
  await world.run('dead-letters relaunch', { consumer: 'shop' });
  assert.deepEqual(world.effects, ['same', 'same']);
});

test('keeps the order of an ordering key within one batch', async () => {
  const world = await afterBatch(Array.from({ length: 12 }, () => ({ orderingKey: 'o' })));
  await world.apply(await world.dryRun());
  assert.deepEqual(
    world.effects,
    Array.from({ length: 12 }, (_, index) => `${index}`),
  );
});

for (const [name, batch, end] of [
  ['a cancel', [SCHEDULE, CANCEL], /"cancelled"/],
  ['a replacement', [SCHEDULE, REPLACEMENT], /2030-03-01/],
  ['a schedule after a cancel', [CANCEL, SCHEDULE], /"scheduled"/],
] as const) {
  test(`${name} in the same batch wins in a replay`, async () => {
    const world = await afterBatch(batch);
    await world.apply(await world.dryRun());
    assert.match(await world.schedule(), end);
  });

  test(`${name} in the same batch is not undone where the function had both`, async () => {
    const world = await afterBatch(batch, true);
    const draft = await world.dryRun();
    assert.deepEqual(classesOf(draft), ['duplicate', 'tied']);
    assert.ok(draft.items.every(({ status }) => status === 'excluded'));
  });
}

test('sends only the last message of a scheduleKey in a batch, also when two drafts are applied', async () => {
  const world = await afterBatch([SCHEDULE, REPLACEMENT, CANCEL]);
  for (const draft of [await world.dryRun(), await world.dryRun()]) await world.apply(draft);
  assert.deepEqual(
    world.returned().map(({ attributes }) => attributes['cancel']),
    ['true'],
  );
});

test('one dead letter stands for one of several equal messages', async () => {
  const world = await afterBatch([1, 2, 3].map(() => ({ data: Buffer.from('same') })));
  await world.deadLetterByPolicy('same');
  assert.deepEqual(classesOf(await world.apply(await world.dryRun())), ['dead-letter', 'unknown', 'unknown']);
  await world.run('dead-letters relaunch', { consumer: 'shop' });
  assert.equal(world.effects.length, 3);
});

test('an invalid message does not replace the schedule before it in its batch', async () => {
  const world = await afterBatch([SCHEDULE, { attributes: { scheduleKey: 'k', deliverAt: 'soon' } }]);
  assert.deepEqual(classesOf(await world.apply(await world.dryRun())), ['invalid', 'runs']);
  assert.match(await world.schedule(), /2030-02-01/);
});

test('a dry run that finds nothing to send does not speak of what its plan does', async () => {
  const remarksOf = async (isDelivered: boolean) =>
    (await (await afterBatch([{}], isDelivered)).dryRun()).remarks.join();
  assert.match(await remarksOf(false), /Repeat the dry run.*It publishes/);
  assert.doesNotMatch(await remarksOf(true), /Repeat the dry run|It publishes/);
});
