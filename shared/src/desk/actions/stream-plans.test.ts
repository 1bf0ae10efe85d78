import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PermanentError, TransientError } from '../../core/errors.ts';
import { silent } from '../../core/log.ts';
import type { OutgoingMessage } from '../../core/message.ts';
import { retry } from '../../core/outcome.ts';
import { eraseNumber } from '../../order/erase.ts';
import type { StreamDetails } from '../../order/admin.ts';
import { memoryOutbox } from '../../outbox/memory/index.ts';
import { outbox } from '../../outbox/outbox.ts';
import { relay } from '../../outbox/relay.ts';
import type { Publisher } from '../../publish/publisher.ts';
import { type DeskWorld, deskWorld, topicOf } from '../../fixtures/desk-world.ts';
import { streamRefOf } from '../core/desk.ts';
import { describeStream } from '../diagnosis/stream-text.ts';
import { progressOf } from '../plans/plan.ts';
import { orderedConsumers, STREAM_PAGE_ACTIONS } from './streams.ts';

test('streams resume stops if its first stream fails again, and resumes all once the cause is fixed', async () => {
  const world = deskWorld();
  world.state.refuse = ({ data }) => (String(data) === '0' ? 'OTHER' : 'BUG');
  for (let key = 0; key <= 250; key += 1)
    await world.publish('shop', `${key}`, { sequenceKey: `${key}`, sequence: '1' });
  const selection = { state: 'blocked', error: 'BUG' };
  assert.equal(progressOf(await world.run('streams resume', selection)), '249 pending, 1 failed');
  world.state.refuse = () => undefined;
  const resumed = await world.run('streams resume', selection);
  assert.deepEqual([progressOf(resumed), resumed.items[0]?.note], ['250 done', 'it has continued']);
  assert.equal(new Set(world.effects).size, 250);
});

async function afterPause(delay: '9m' | '7d') {
  const world = deskWorld();
  world.state.refuse = () => retry(new Error('The quota is used up.'), delay);
  await world.publish('shop', '1', { sequenceKey: 'k', sequence: '1' });
  return world;
}

test('streams resume ends the long wait of a named stream', async () => {
  const world = await afterPause('7d');
  for (const state of ['blocked', 'waiting'])
    assert.equal(progressOf(await world.ask('streams resume', { state })), 'nothing to do');
  world.state.refuse = () => undefined;
  assert.equal(progressOf(await world.run('streams resume', { keys: 'k' })), '1 done');
  assert.deepEqual(world.effects, ['1']);
});

test('streams resume excludes a stream that is retried within ten minutes', async () => {
  const world = await afterPause('9m');
  assert.equal(progressOf(await world.ask('streams resume', { keys: 'k' })), 'nothing to do');
});

test('streams resume ends only the wait that its dry run showed', async () => {
  const world = await afterPause('7d');
  const draft = await world.ask('streams resume', { keys: 'k' });
  assert.equal(progressOf(await world.run('streams resume', { keys: 'k' })), '1 failed');
  assert.equal(progressOf(await world.apply(draft)), '1 changed');
});

test('streams skip skips only the gap that the dry run showed', async () => {
  const world = deskWorld();
  const publish = async (sequenceKey: string, sequence: string) => {
    await world.publish('shop', sequenceKey + sequence, { sequenceKey, sequence });
    await world.sweep();
  };
  for (const key of ['a', 'b']) await publish(key, '2');
  const draft = await world.ask('streams skip', { state: 'waiting' });
  for (const key of ['a', 'b']) await publish(key, '4');
  await publish('b', '1');
  assert.equal(progressOf(await world.apply(draft)), '1 done, 1 changed');
  assert.deepEqual(world.effects, ['b1', 'b2', 'a2']);
});

test("Desk shows, finds and releases the messages in a stream's own document", async () => {
  const world = deskWorld();
  for (const sequence of ['3', '2'])
    await world.publish('shop', sequence, { sequenceKey: 'k', sequence, dedupId: `order-${sequence}` });
  assert.partialDeepStrictEqual(await world.ask('streams show', { key: 'k' }), {
    held: 2,
    heldNumbers: [2, 3],
  });
  for (const q of ['k#3', 'order-3'])
    assert.match(
      (await world.ask<{ verdict: string }>('lookup', { q })).verdict,
      /message 3 of stream k is held/,
    );
  assert.equal(progressOf(await world.run('streams skip', { keys: 'k' })), '1 done');
  assert.deepEqual(world.effects, ['2', '3']);
});

test('an erased number is not shown as missing, cannot be filled in, and ends a skip', async () => {
  const world = deskWorld();
  await world.publish('shop', '4', { sequenceKey: 'k', sequence: '4' });
  const shop = orderedConsumers.named(world.desk, { consumer: 'shop' });
  const { streams } = world.desk.storesOf(shop);
  await eraseNumber(streams, streamRefOf(shop, 'k'), { number: 2, hash: 'hash' }, { mayStart: true });
  const describe = async () =>
    describeStream(await world.ask<StreamDetails>('streams show', { key: 'k' }), [4]);
  assert.equal(await describe(), 'Waiting for message 1; message 4 is held.');
  await assert.rejects(
    world.ask('streams fill', { key: 'k', number: 2, set: 'a=b' }),
    /not waiting for number 2/,
  );
  assert.equal(progressOf(await world.run('streams skip', { keys: 'k' })), '1 done');
  await world.sweep();
  assert.equal(await describe(), 'Waiting for message 3; message 4 is held.');
});

/** Message 1 of the stream `k` may not be published, which uses no attempt. */
async function afterForbidden(failures: number) {
  const world = deskWorld();
  let runs = 0;
  world.state.refuse = ({ data }) => {
    if (String(data) !== '1') return undefined;
    runs += 1;
    throw new TransientError('PUBLISH_DENIED', 'Forbidden');
  };
  for (const sequence of ['2', '1']) await world.publish('shop', sequence, { sequenceKey: 'k', sequence });
  for (let minute = 0; minute < 30; minute += 1) if (runs < failures) await world.sweep();
  assert.equal(runs, failures);
  return world;
}

test('streams skip dead-letters a message that keeps failing only if its key is named', async () => {
  const world = await afterForbidden(5);
  for (const state of ['blocked', 'waiting'])
    assert.doesNotMatch(progressOf(await world.ask('streams skip', { state })), /pending/);
  assert.equal(progressOf(await world.run('streams skip', { keys: 'k' })), '1 done');
  assert.deepEqual(world.effects, ['2']);
  const deadLetters = world.published.filter(({ attributes }) =>
    attributes['deadLetterError']?.includes('Forbidden'),
  );
  assert.deepEqual(
    deadLetters.map(({ data }) => String(data)),
    ['1'],
  );
});

test('streams skip leaves a failing stream that recovers after the dry run', async () => {
  const world = await afterForbidden(5);
  const draft = await world.ask('streams skip', { keys: 'k' });
  world.state.refuse = () => undefined;
  for (let minute = 0; minute < 10; minute += 1) await world.sweep();
  assert.equal(progressOf(await world.apply(draft)), '1 changed');
  assert.deepEqual(world.effects, ['1', '2']);
});

test("a stream's page shows a failing message and offers its skip from the fifth failure", async () => {
  const show = STREAM_PAGE_ACTIONS.find(({ name }) => name === 'streams show');
  for (const failures of [4, 5]) {
    const stream = await (await afterForbidden(failures)).ask('streams show', { key: 'k' });
    assert.equal(JSON.stringify(show.view(stream, { key: 'k' })).includes('Skip message 1'), failures === 5);
    assert.equal(stream.content !== undefined, failures === 5);
  }
});

test('lookup reports "unknown" for a message if the stream has merged the skipped ranges around it', async () => {
  const world = deskWorld();
  for (let number = 2; number <= 202; number += 2) {
    await world.publish('shop', 'a', { sequenceKey: 'k', sequence: `${number}` });
    await world.run('streams skip', { keys: ['k'] });
  }
  for (const [index, state] of ['not delivered', 'unknown', 'not delivered', 'done'].entries())
    assert.partialDeepStrictEqual(await world.ask('lookup', { sequenceKey: 'k', number: index + 1 }), {
      answers: [{ state }],
    });
});

test('an operator can look up, fill in, skip and resume number 0', async () => {
  const world = deskWorld({}, { ORDER_START: '0' });
  const keys = ['filled', 'missing', 'poison', 'resumed'];
  for (const key of keys) await world.publish('shop', key, { sequenceKey: key, sequence: '1' });
  world.state.refuse = () => 'BUG';
  for (const key of keys.slice(2)) await world.publish('shop', '0', { sequenceKey: key, sequence: '0' });
  world.state.refuse = () => undefined;
  assert.partialDeepStrictEqual(await world.ask('lookup', { sequenceKey: 'poison', number: 0 }), {
    answers: [{ state: 'blocked' }],
  });
  for (const [action, input] of [
    ['streams fill', { key: 'filled', number: 0, data: btoa('x') }],
    ['streams skip', { keys: 'missing' }],
    ['streams skip', { keys: 'poison' }],
    ['streams resume', { keys: 'resumed' }],
  ] as const) {
    assert.equal(progressOf(await world.run(action, input)), '1 done');
    await world.sweep();
  }
  assert.deepEqual(world.effects, ['x', 'filled', 'missing', 'poison', '0', 'resumed']);
});

test('streams skip starts a stream that waits for its lowest number', async () => {
  const world = deskWorld({}, { ORDER_START: 'lowest' });
  await world.publish('shop', 'a', { sequenceKey: 'k', sequence: '5000000' });
  assert.equal(progressOf(await world.run('streams skip', { keys: 'k' })), '1 done');
  assert.deepEqual(world.effects, ['a']);
});

test('streams list shows streams of a former subscription separately', async () => {
  const world = deskWorld();
  await world.publish('former', 'a', { sequenceKey: 'k', sequence: '2' });
  const [, shop] = world.subscribers.get(topicOf('shop'))!;
  await world.clock.until(shop(world.published[0]!, { ...world.contextOf('shop'), source: 'former' }));
  const { streams, ofOtherSources } = await world.ask<Record<string, unknown[]>>('streams list');
  assert.deepEqual([streams?.length, ofOtherSources?.length], [0, 1]);
});

/**
 * Writes `count` outbox rows, of which only the last reaches the consumer. If `skipped` is set, Pub/Sub permanently
 * rejects the row with that sequence number, and an operator skips it.
 */
async function afterLoss(count: number, skipped?: number) {
  const world = deskWorld();
  const { clock, desk, outbox: store } = world;
  for (let number = 1; number <= count; number += 1) {
    const message = { topic: topicOf('shop'), data: Buffer.from(`${number}`), attributes: {} };
    await store.transact(async (transaction) =>
      (await outbox(store).reserve(transaction, { sequenceKey: 'k' })).add(message),
    );
  }
  const { publisher } = desk;
  const failingOnce = new Set<number>();
  let isLosing = true;
  const publish = async (message: OutgoingMessage) => {
    const number = Number(Buffer.from(message.data));
    if (number === skipped) throw new PermanentError('SCHEMA', 'refused');
    if (failingOnce.delete(number)) throw new TransientError('PUBLISH_TIMEOUT', 'once');
    return isLosing && number < count ? 'lost' : publisher.publish(message);
  };
  Object.assign(desk, { publisher: { publish } });
  const { repair, skip } = relay(store, { publish }, { clock, log: silent });
  const drain = () => clock.until(repair.republish('k', { from: count, to: count }));
  if (skipped !== undefined) {
    await assert.rejects(drain());
    await clock.until(skip('k', skipped));
  }
  await drain();
  await world.sweep();
  isLosing = false;
  return { ...world, failingOnce };
}

test('streams repair fills a gap that is longer than one outbox call can publish', async () => {
  const { run, effects, published } = await afterLoss(1_003);
  assert.equal(progressOf(await run('streams repair', { keys: 'k' })), '1 done');
  assert.deepEqual([effects.length, published.length], [1_003, 1_003]);
});

test('streams repair continues with the remaining numbers after a failed publish', async () => {
  const { run, effects, failingOnce } = await afterLoss(6);
  failingOnce.add(3);
  assert.equal(progressOf(await run('streams repair', { keys: 'k' })), '1 done');
  assert.equal(effects.join(''), '123456');
});

test('streams repair fails at the first number that the outbox does not publish', async () => {
  const { run } = await afterLoss(4, 2);
  assert.partialDeepStrictEqual((await run('streams repair', { keys: 'k' })).items, [
    { status: 'failed', note: 'the outbox did not publish number 2' },
  ]);
});

test('the dry run of streams repair lists an outbox row that an operator has skipped', async () => {
  const { ask } = await afterLoss(30, 28);
  const [item] = (await ask('streams repair', { keys: 'k' })).items;
  assert.match(`${item?.class} ${item?.note}`, /^skipped-in-outbox .*skipped: 28$/);
});

test('streams fill accepts a sequence number that the outbox skipped, but not one that it can republish', async () => {
  const { run, effects } = await afterLoss(4, 2);
  const fill = (number: number) => run('streams fill', { key: 'k', number, data: btoa('x') });
  await assert.rejects(fill(1), /the outbox has the original message 1/);
  await run('streams repair', { keys: 'k' });
  assert.equal(progressOf(await fill(2)), '1 done');
  assert.equal(effects.join(''), '1x34');
});

/**
 * Sets up a stream of three messages. Message 1 is lost, Pub/Sub rejects message 2 with `error`, and message 3 is
 * published without an outbox row.
 */
async function beforeUnsentRow(error: Error) {
  const world = deskWorld();
  const { clock, desk, outbox: store } = world;
  for (const data of ['1', '2']) {
    const message = { topic: topicOf('shop'), data: Buffer.from(data), attributes: {} };
    await store.transact(async (transaction) =>
      (await outbox(store).reserve(transaction, { sequenceKey: 'k' })).add(message),
    );
  }
  const refusing = (publish: Publisher['publish']): Publisher => ({
    publish: (message) => (String(message.data) === '2' ? Promise.reject(error) : publish(message)),
  });
  const losing = refusing(async () => 'lost');
  const { repair } = relay(store, losing, { clock, log: silent });
  await assert.rejects(clock.until(repair.republish('k', { from: 1, to: 2 })), { code: 'OUTBOX_PENDING' });
  const { epoch } = (await store.streamOf('k'))!;
  await world.publish('shop', '3', { sequenceKey: 'k', sequence: '3', sequenceEpoch: epoch });
  await world.sweep();
  const { publisher } = desk;
  Object.assign(desk, { publisher: refusing(publisher.publish) });
  return { ...world, mend: () => Object.assign(desk, { publisher }) };
}

test('streams repair fails without retrying if a row blocks the outbox', async () => {
  const { run, effects } = await beforeUnsentRow(new PermanentError('SCHEMA', 'refused'));
  const { state, note, items } = await run('streams repair', { keys: 'k' });
  assert.deepEqual([state, effects], ['stopped', ['1']], note);
  assert.match(`${items[0]?.status} ${items[0]?.note}`, /^failed the outbox is blocked at number 2: SCHEMA/);
});

test('streams repair waits for a row that the outbox is still retrying', async () => {
  const { run, finish, mend, effects } = await beforeUnsentRow(new TransientError('PUBLISH_TIMEOUT', 'down'));
  const { id, state, note } = await run('streams repair', { keys: 'k' });
  assert.match(`${state} ${note}`, /^running retrying after an error: OUTBOX_PENDING/);
  mend();
  assert.deepEqual([progressOf(await finish(id)), effects.join('')], ['1 done', '123']);
});

/** Describes `shop` as a subscriber whose rows are in the second outbox. Returns the first outbox, which is empty. */
function moveToSecondOutbox({ desk, clock, outbox: store }: DeskWorld) {
  const shop = desk.description.functions[0]!;
  const stores = { ...desk.storesOf(shop), outbox: memoryOutbox({ clock }) };
  Object.assign(shop, { kind: 'subscriber' });
  Object.assign(desk, { storesOf: () => stores, postgresOutbox: async () => store });
  return stores.outbox;
}

test("streams repair sends a subscriber the rows of its stream's epoch, only through its return topic", async () => {
  const world = await afterLoss(30);
  const first = moveToSecondOutbox(world);
  const other = { topic: topicOf('shop'), data: Buffer.from('other'), attributes: {} };
  await first.transact(async (transaction) =>
    (await outbox(first).reserve(transaction, { sequenceKey: 'k' })).add(other),
  );
  assert.equal(progressOf(await world.run('streams repair', { keys: 'k' })), '1 done');
  assert.deepEqual([world.effects.length, world.returned().length, world.published.length], [30, 29, 30]);
});

test('streams repair sends a subscriber a pending row, which stays pending for the others', async () => {
  const world = await beforeUnsentRow(new TransientError('PUBLISH_TIMEOUT', 'down'));
  moveToSecondOutbox(world);
  world.mend();
  assert.equal(progressOf(await world.run('streams repair', { keys: 'k' })), '1 done');
  const [row] = await world.outbox.after((await world.outbox.streamOf('k'))!, 1, 1);
  assert.deepEqual([world.effects.join(''), row?.isSent], ['123', false]);
});

test('streams repair does not send a subscriber a row that blocks the outbox', async () => {
  const world = await beforeUnsentRow(new PermanentError('SCHEMA', 'refused'));
  moveToSecondOutbox(world);
  world.mend();
  assert.deepEqual(
    [(await world.run('streams repair', { keys: 'k' })).state, world.effects],
    ['stopped', ['1']],
  );
});

test('streams repair uses the return topic for a row that has only a topic ID', async () => {
  const world = await afterLoss(2);
  moveToSecondOutbox(world);
  const after: typeof world.outbox.after = async (...args) =>
    (await world.outbox.after(...args)).map((row) => ({ ...row, topic: row.topic.replace(/.*\//, '') }));
  Object.assign(world.desk, { postgresOutbox: async () => ({ ...world.outbox, after }) });
  await world.run('streams repair', { keys: 'k' });
  assert.deepEqual([world.effects.length, world.returned().length], [2, 1]);
});

test('streams fill is rejected if the Postgres outbox has the original', async () => {
  const world = await afterLoss(2);
  moveToSecondOutbox(world);
  const fill = world.run('streams fill', { key: 'k', number: 1, data: btoa('x') });
  await assert.rejects(fill, /the outbox has the original message 1: use streams repair/);
});

test('an unreadable outbox is reported by streams repair, and does not prevent a fill', async () => {
  const world = await afterLoss(2);
  moveToSecondOutbox(world);
  const deny = () => Promise.reject(new Error('denied'));
  for (const postgresOutbox of [deny, async () => ({ ...world.outbox, after: deny })]) {
    Object.assign(world.desk, { postgresOutbox });
    assert.equal((await world.ask('streams repair', { keys: 'k' })).items[0]?.class, 'outbox-unreadable');
    const { remarks } = await world.ask('streams fill', { key: 'k', number: 1, data: btoa('x') });
    assert.match(remarks.join(), /cannot be read: .*denied/);
  }
});
