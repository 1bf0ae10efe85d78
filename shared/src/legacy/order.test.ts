/** The deprecated functions for in-order delivery keep their defaults, option names and results. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as library from '../public/index.ts';
import { memoryPublisher, virtualClock } from '../testing/index.ts';

const consumer = 'ledger';

function setUp(given: library.InOrderOptions = {}) {
  const clock = virtualClock(Date.UTC(2030, 0, 1));
  const store = library.memoryOrder({ clock });
  const options = { clock, ...given };
  const [handled, failing] = [[] as number[], new Set<number>()];
  const handler: library.Handler = async ({ attributes }) => {
    const number = Number(attributes['sequence']);
    if (failing.has(number)) return library.retry(new Error('down'));
    handled.push(number);
    return library.ack();
  };
  const stage = library.compose(handler, [library.inOrder(store, options)]);
  const context = (source = 'a') => library.contextFor(clock, { consumer, source, log: library.silent });
  const send = (number: number, source?: string): Promise<library.Outcome> => {
    const attributes = { sequence: String(number), sequenceKey: 'k' };
    const message = {
      id: `m${number}`,
      data: Buffer.from('x'),
      attributes,
      publishTime: new Date(clock.now()),
    };
    return clock.until(stage(message, context(source)));
  };
  const sweep = () => clock.until(library.sweepOrder(store, options, handler)(context()));
  const wake = (key: string) => clock.until(library.wakeOrder(store, options, handler)(key, context()));
  const admin = library.orders(store, { consumer, clock });
  return { clock, store, handled, failing, send, sweep, wake, admin };
}

test('inOrder keeps one stream across the subscriptions of a consumer', async () => {
  const { store, handled, send } = setUp();
  assert.deepEqual(await send(2, 'a'), library.ack('held'));
  assert.deepEqual(store.heldNumbers({ consumer, key: 'k' }), [2]);
  await send(1, 'b');
  assert.deepEqual(handled, [1, 2]);
});

test('inOrder acknowledges a duplicate as stale if its content hash is no longer stored', async () => {
  const { handled, send } = setUp();
  for (let number = 1; number <= 120; number += 1) await send(number);
  assert.deepEqual(await send(1), library.ack('stale'));
  assert.equal(handled.length, 120);
});

test('a poison message halts its stream until orders().resume is called', async () => {
  const { handled, failing, send, sweep, admin } = setUp({ maxAttempts: 1 });
  failing.add(1);
  await send(2);
  await send(1);
  await sweep();
  const details = await admin.inspect('k');
  assert.deepEqual([details?.state, details?.held, details?.poison?.number], ['halted', 2, 1]);
  const listed = async (state: library.ListedState) =>
    (await admin.list({ state })).streams.map((one) => one.state);
  assert.deepEqual([await listed('halted'), await listed('ready')], [['halted'], []]);
  failing.clear();
  assert.equal(await admin.resume('k'), true);
  assert.deepEqual(await listed('ready'), ['ready']);
  assert.deepEqual(await sweep(), { ready: 1, taken: 1, drained: 2, failed: 0, repaired: 0, skipped: 0 });
  assert.deepEqual(handled, [1, 2]);
});

test('with poison: "skip", a poison message is dead-lettered and its stream continues', async () => {
  const publisher = memoryPublisher();
  const deadLetters = library.deadLettering(publisher, 'dead');
  const { handled, failing, send, sweep } = setUp({ maxAttempts: 1, poison: 'skip', deadLetters });
  failing.add(1);
  await send(2);
  await send(1);
  await sweep();
  assert.deepEqual([handled, publisher.published.length], [[2], 1]);
  assert.throws(() => setUp({ poison: 'block' as never }), /poison is "block"\. Expected: one of halt, skip/);
});

test('a gap is skipped after gaps.timeout with the "skip" policy, or on request with orders().skip', async () => {
  const { clock, handled, send, sweep, admin } = setUp({ gaps: { policy: 'skip', timeout: '10s' } });
  await send(2);
  assert.equal((await sweep()).skipped, 0);
  await clock.advance(10_000);
  assert.equal((await sweep()).skipped, 1);
  await send(4);
  assert.equal(await admin.skip('k', 3), true);
  await sweep();
  assert.deepEqual(handled, [2, 4]);
});

test('a failed message schedules a wake-up after retryMin, and wakeOrder retries the message', async () => {
  const queue = library.memoryTasks({ clock: virtualClock(Date.UTC(2030, 0, 1)) });
  const { clock, handled, failing, send, wake } = setUp({
    retryMin: '20s',
    wake: (key, atMs): Promise<void> => library.wakeTasks(queue, { consumer, clock }).wake(key, atMs),
  });
  failing.add(2);
  await send(2);
  await send(1);
  const [task] = queue.created;
  assert.equal(task!.scheduleTimeMs - clock.now(), 20_000);
  failing.clear();
  await clock.advance(20_000);
  assert.equal((await wake(library.readWake(task!.body).key)).kind, 'taken');
  assert.deepEqual(handled, [1, 2]);
});
