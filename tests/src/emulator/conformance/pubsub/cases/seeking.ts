/** Seek by time and by snapshot. */
import { of, refused, type PubsubCase, same } from '../expect.ts';
import { ERROR_CODES, PROTO, REPLAY } from '../sources.ts';
import { text, type Fields, type PubsubWorld } from '../world.ts';

const seek = of('Seek');
const SUB = 'orders-sub';
const SNAP = 'orders-snap';
const RETAIN = { retainAckedMessages: true };
const HOUR_MS = 3_600_000;

const toTime = (world: PubsubWorld, milliseconds: number) => {
  const time = {
    seconds: String(Math.floor(milliseconds / 1_000)),
    nanos: (milliseconds % 1_000) * 1_000_000,
  };
  return world.call('Seek', { subscription: world.subscription(SUB), time });
};
const toSnapshot = (world: PubsubWorld, id = SNAP) =>
  world.call('Seek', { subscription: world.subscription(SUB), snapshot: world.snapshot(id) });
const capture = (world: PubsubWorld, fields: Fields = {}) =>
  world.call('CreateSnapshot', {
    name: world.snapshot(SNAP),
    subscription: world.subscription(SUB),
    ...fields,
  });

/** Acknowledges `count` messages and returns their texts in alphabetical order. */
async function drain(world: PubsubWorld, count: number): Promise<string> {
  const got = await world.receive(SUB, count);
  if (got.length > 0) await world.ack(SUB, ...got);
  return got.map(text).toSorted().join();
}
const empty = async (world: PubsubWorld, when: string): Promise<void> => {
  same((await world.pull(SUB)).map(text), [], `messages came ${when}`);
};

export const seeking: readonly PubsubCase[] = [
  seek('Seeking to the past replays retained acknowledged messages', REPLAY, async (world) => {
    await world.create('orders', SUB, RETAIN);
    const start = world.now();
    await world.publish('orders', 'a', 'b');
    same(await drain(world, 2), 'a,b');
    await toTime(world, start - 1_000);
    same(await drain(world, 2), 'a,b');
  }),
  seek('Messages published before the seek time count as acknowledged', REPLAY, async (world) => {
    await world.create('orders', SUB, RETAIN);
    await world.publish('orders', 'a');
    await world.pass(1_500);
    const between = world.now();
    await world.pass(1_500);
    await world.publish('orders', 'b');
    await drain(world, 2);
    await toTime(world, between);
    same(await drain(world, 1), 'b');
    await empty(world, 'from before the time');
  }),
  seek('Seeking to the future purges the backlog', REPLAY, async (world) => {
    await world.create('orders', SUB);
    await world.publish('orders', 'a', 'b');
    await toTime(world, world.now() + HOUR_MS);
    await empty(world, 'after the purge');
  }),
  seek('Messages published after a seek has purged the backlog are delivered', REPLAY, async (world) => {
    await world.create('orders', SUB);
    await world.publish('orders', 'a');
    await toTime(world, world.now() + 500);
    await world.pass(1_000);
    await world.publish('orders', 'b');
    same(await drain(world, 1), 'b');
  }),
  seek(
    'Without retain_acked_messages, a seek does not replay acknowledged messages',
    REPLAY,
    async (world) => {
      await world.create('orders', SUB);
      const start = world.now();
      await world.publish('orders', 'a');
      await drain(world, 1);
      await toTime(world, start - 1_000);
      await empty(world, 'though they were not retained');
    },
  ),
  seek('A seek can replay messages that the topic retains', REPLAY, async (world) => {
    await world.call('CreateTopic', {
      name: world.topic('orders'),
      messageRetentionDuration: { seconds: '3600' },
    });
    await world.create('orders', SUB);
    const start = world.now();
    await world.publish('orders', 'a');
    await drain(world, 1);
    await toTime(world, start - 1_000);
    same(await drain(world, 1), 'a');
  }),
  seek(
    'A new subscription can replay messages that its topic retained before its creation',
    REPLAY,
    async (world) => {
      await world.call('CreateTopic', {
        name: world.topic('orders'),
        messageRetentionDuration: { seconds: '3600' },
      });
      const start = world.now();
      await world.publish('orders', 'a');
      await world.create('orders', SUB);
      await toTime(world, start - 1_000);
      same(await drain(world, 1), 'a');
    },
  ),
  seek(
    "Google's client replays an acknowledged message by seeking to an earlier time",
    REPLAY,
    async (world) => {
      await world.create('orders', SUB, RETAIN);
      await world.publish('orders', 'a');
      await drain(world, 1);
      await world.pubsub.subscription(SUB).seek(new Date(world.now() - 60_000));
      same(await drain(world, 1), 'a');
    },
  ),
  seek('Seek without a time or snapshot returns INVALID_ARGUMENT', PROTO, async (world) => {
    await world.create('orders', SUB);
    await refused(world.call('Seek', { subscription: world.subscription(SUB) }), 'INVALID_ARGUMENT', 'it');
  }),
  seek('Seek of a missing subscription returns NOT_FOUND', ERROR_CODES, (world) =>
    refused(toTime(world, world.now()), 'NOT_FOUND', 'Seek'),
  ),
  seek('Seek to a missing snapshot returns NOT_FOUND', ERROR_CODES, async (world) => {
    await world.create('orders', SUB);
    await refused(toSnapshot(world), 'NOT_FOUND', 'Seek');
  }),
  seek("Seek to another topic's snapshot returns FAILED_PRECONDITION", PROTO, async (world) => {
    await world.create('other', 'other-sub');
    await capture(world, { subscription: world.subscription('other-sub') });
    await world.create('orders', SUB);
    await refused(toSnapshot(world), 'FAILED_PRECONDITION', 'Seek');
  }),
  seek(
    'Seeking to a snapshot replays the messages that were unacknowledged at its creation',
    REPLAY,
    async (world) => {
      await world.create('orders', SUB);
      await world.publish('orders', 'a', 'b');
      await capture(world);
      same(await drain(world, 2), 'a,b');
      await toSnapshot(world);
      same(await drain(world, 2), 'a,b');
    },
  ),
  seek('Seeking to a snapshot replays the messages published after its creation', REPLAY, async (world) => {
    await world.create('orders', SUB);
    await capture(world);
    await world.publish('orders', 'c');
    await drain(world, 1);
    await toSnapshot(world);
    same(await drain(world, 1), 'c');
  }),
  seek(
    'Seeking to a snapshot skips the messages that were acknowledged before its creation',
    REPLAY,
    async (world) => {
      await world.create('orders', SUB, RETAIN);
      await world.publish('orders', 'a');
      await drain(world, 1);
      await world.publish('orders', 'b');
      await capture(world);
      await toSnapshot(world);
      same(await drain(world, 1), 'b');
      await empty(world, 'that were acknowledged before');
    },
  ),
  seek('Another subscription of the topic may seek to the snapshot', REPLAY, async (world) => {
    await world.create('orders', SUB);
    await world.create('orders', 'second-sub');
    await world.publish('orders', 'a');
    await capture(world, { subscription: world.subscription('second-sub') });
    await drain(world, 1);
    await toSnapshot(world);
    same(await drain(world, 1), 'a');
  }),
];
