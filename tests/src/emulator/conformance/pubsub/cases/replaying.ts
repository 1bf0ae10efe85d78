/** How a seek interacts with filters, retention, snapshots and other subscriptions. */
import { of, refused, type PubsubCase, same } from '../expect.ts';
import { FILTERS, PROTO, REPLAY } from '../sources.ts';
import { text, type Fields, type PubsubWorld } from '../world.ts';

const seek = of('Seek, what it keeps to');
const snap = of('Snapshots, what they hold');
const [SUB, SNAP] = ['orders-sub', 'orders-snap'];
const HOUR_MS = 3_600_000;
const seconds = (count: number) => ({ seconds: String(count), nanos: 0 });
const RETAIN = { retainAckedMessages: true };
const ORDERED = { enableMessageOrdering: true };
const BLUE = { filter: 'attributes.colour = "blue"' };

const toTime = (world: PubsubWorld, milliseconds: number) =>
  world.call('Seek', {
    subscription: world.subscription(SUB),
    time: seconds(Math.floor(milliseconds / 1_000)),
  });
const toSnapshot = (world: PubsubWorld) =>
  world.call('Seek', { subscription: world.subscription(SUB), snapshot: world.snapshot(SNAP) });
const capture = (world: PubsubWorld, id: string) =>
  world.call('CreateSnapshot', { name: world.snapshot(SNAP), subscription: world.subscription(id) });
const retainingTopic = (world: PubsubWorld, count = 3_600) =>
  world.call('CreateTopic', { name: world.topic('orders'), messageRetentionDuration: seconds(count) });

async function drain(world: PubsubWorld, count: number, id = SUB): Promise<string> {
  const got = await world.receive(id, count);
  if (got.length > 0) await world.ack(id, ...got);
  return got.map(text).toSorted().join();
}
const coloured = (world: PubsubWorld, ...colours: readonly string[]) =>
  world.publish(
    'orders',
    ...colours.map((colour): Fields => ({ data: Buffer.from(colour), attributes: { colour } })),
  );
const empty = async (world: PubsubWorld, when: string): Promise<void> =>
  same((await world.pull(SUB)).map(text), [], `messages came ${when}`);

export const replaying: readonly PubsubCase[] = [
  seek(
    "Seeking to a time replays only the topic's messages that match the filter",
    FILTERS,
    async (world) => {
      await retainingTopic(world);
      const start = world.now();
      await coloured(world, 'blue', 'red');
      await world.create('orders', SUB, BLUE);
      await toTime(world, start - 1_000);
      same(await drain(world, 1), 'blue');
      await empty(world, 'that do not match');
    },
  ),
  seek('Seeking to a snapshot replays only messages that match the filter', FILTERS, async (world) => {
    await world.create('orders', 'all-sub');
    await world.create('orders', SUB, BLUE);
    await coloured(world, 'blue', 'red');
    await capture(world, 'all-sub');
    await drain(world, 1);
    await toSnapshot(world);
    same(await drain(world, 1), 'blue');
    await empty(world, 'that do not match');
  }),
  seek(
    'Messages purged by a seek to the future can be replayed if they are retained',
    REPLAY,
    async (world) => {
      await world.create('orders', SUB, RETAIN);
      const start = world.now();
      await world.publish('orders', 'a', 'b');
      await toTime(world, world.now() + HOUR_MS);
      await empty(world, 'after the purge');
      await toTime(world, start - 1_000);
      same(await drain(world, 2), 'a,b');
    },
  ),
  seek(
    'Messages excluded by a seek to a snapshot can be replayed if they are retained',
    REPLAY,
    async (world) => {
      await world.create('orders', SUB, RETAIN);
      const start = world.now();
      await world.publish('orders', 'a');
      await drain(world, 1);
      await world.publish('orders', 'b');
      await capture(world, SUB);
      await toSnapshot(world);
      same(await drain(world, 1), 'b');
      await toTime(world, start - 1_000);
      same(await drain(world, 2), 'a,b');
    },
  ),
  seek('A seek does not affect other subscriptions of the topic', REPLAY, async (world) => {
    await world.create('orders', SUB, RETAIN);
    await world.create('orders', 'other-sub', RETAIN);
    const start = world.now();
    await world.publish('orders', 'a');
    await drain(world, 1);
    await drain(world, 1, 'other-sub');
    await toTime(world, start - 1_000);
    same(await drain(world, 1), 'a');
    same(await world.pull('other-sub'), [], 'the other subscription got it again');
  }),
  seek('Replayed messages with one ordering key are delivered in order', REPLAY, async (world) => {
    await world.create('orders', SUB, { ...RETAIN, ...ORDERED });
    const start = world.now();
    for (const each of ['a1', 'a2', 'a3'])
      await world.publish('orders', { data: Buffer.from(each), orderingKey: 'a' });
    for (let round = 0; round < 3; round += 1) await drain(world, 1);
    await toTime(world, start - 1_000);
    const seen: string[] = [];
    for (let round = 0; round < 6 && seen.length < 3; round += 1) {
      const got = await world.receive(SUB, 1);
      if (got.length > 0) await world.ack(SUB, ...got);
      seen.push(...got.map(text));
    }
    same(seen, ['a1', 'a2', 'a3']);
  }),
  seek(
    "A seek replays acknowledged messages only within the subscription's retention",
    PROTO,
    async (world) => {
      await world.create('orders', SUB, { ...RETAIN, messageRetentionDuration: seconds(600) });
      const start = world.now();
      await world.publish('orders', 'a');
      await world.pass(400_000);
      await world.publish('orders', 'b');
      await drain(world, 2);
      await world.pass(300_000);
      await toTime(world, start - 1_000);
      same(await drain(world, 1), 'b');
      await empty(world, 'older than the retention');
    },
    'waits ten minutes',
  ),
  seek(
    'A seek replays a topic’s messages only within the topic’s retention',
    PROTO,
    async (world) => {
      await retainingTopic(world, 600);
      const start = world.now();
      await world.publish('orders', 'a');
      await world.pass(400_000);
      await world.publish('orders', 'b');
      await world.pass(300_000);
      await world.create('orders', SUB);
      await toTime(world, start - 1_000);
      same(await drain(world, 1), 'b');
      await empty(world, 'older than the retention');
    },
    'waits ten minutes',
  ),

  snap('Creating a snapshot does not change the backlog', REPLAY, async (world) => {
    await world.create('orders', SUB);
    await world.publish('orders', 'a');
    await capture(world, SUB);
    same(await drain(world, 1), 'a');
  }),
  snap('A snapshot treats outstanding messages as unacknowledged', REPLAY, async (world) => {
    await world.create('orders', SUB);
    await world.publish('orders', 'a');
    const got = await world.receive(SUB, 1);
    await capture(world, SUB);
    await world.ack(SUB, ...got);
    await toSnapshot(world);
    same(await drain(world, 1), 'a');
  }),
  snap("A recreated snapshot has none of the deleted snapshot's messages", PROTO, async (world) => {
    await world.create('orders', SUB);
    await world.publish('orders', 'a');
    await capture(world, SUB);
    await drain(world, 1);
    await world.call('DeleteSnapshot', { snapshot: world.snapshot(SNAP) });
    await capture(world, SUB);
    await toSnapshot(world);
    await empty(world, 'of the snapshot that was deleted');
  }),
  snap('A snapshot outlives the subscription that it was created from', PROTO, async (world) => {
    await world.create('orders', SUB);
    await world.create('orders', 'source-sub');
    await world.publish('orders', 'a');
    await capture(world, 'source-sub');
    await drain(world, 1);
    await world.pubsub.subscription('source-sub').delete();
    await toSnapshot(world);
    same(await drain(world, 1), 'a');
  }),
  snap(
    'A seek restores the messages of a snapshot to a subscription that is newer than the snapshot',
    PROTO,
    async (world) => {
      await world.create('orders', 'source-sub');
      await world.publish('orders', 'a');
      await capture(world, 'source-sub');
      await world.publish('orders', 'b');
      await world.create('orders', SUB);
      await toSnapshot(world);
      same(await drain(world, 2), 'a,b', 'restored');
    },
  ),
  snap(
    'An ordered subscription can seek to a snapshot of an unordered subscription',
    PROTO,
    async (world) => {
      await world.create('orders', 'source-sub');
      await world.create('orders', SUB, ORDERED);
      await world.publish('orders', 'a');
      await capture(world, 'source-sub');
      await drain(world, 1);
      await toSnapshot(world);
      same(await drain(world, 1), 'a');
    },
  ),
  snap(
    'An unordered subscription can seek to a snapshot of an ordered subscription',
    PROTO,
    async (world) => {
      await world.create('orders', 'source-sub', ORDERED);
      await world.create('orders', SUB);
      await world.publish('orders', 'a');
      await capture(world, 'source-sub');
      await drain(world, 1);
      await toSnapshot(world);
      same(await drain(world, 1), 'a');
    },
  ),
  snap('GetSnapshot returns the same snapshot as CreateSnapshot', PROTO, async (world) => {
    await world.create('orders', SUB);
    const made = await capture(world, SUB);
    same(await world.call('GetSnapshot', { snapshot: world.snapshot(SNAP) }), made);
    await refused(capture(world, SUB), 'ALREADY_EXISTS', 'a second one of the name');
  }),
];
