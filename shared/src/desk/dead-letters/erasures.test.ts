import assert from 'node:assert/strict';
import { test } from 'node:test';
import { storeUnavailable } from '../../core/errors.ts';
import type { Attributes, Message } from '../../core/message.ts';
import { deskWorld } from '../../fixtures/desk-world.ts';
import type { Records } from '../core/records.ts';
import { keepDeadLetters } from './store-dead-letters.ts';

const ERASE = 'dead-letters erase';
const KEY = { key: 'k' };
const HOUR_MS = 3_600_000;
const OWN_ATTRIBUTES = { dedupId: 'k', originPublishTime: '2020-01-01T00:00:00.000Z' };
const POLICY_ATTRIBUTES = { CloudPubSubDeadLetterSourceTopicPublishTime: '2020-01-01T00:00:00.000Z' };

/** Publishes and delivers dead letters separately, so that a test can delay or repeat a delivery. */
function createWorld() {
  const world = deskWorld();
  const { desk, clock } = world;
  const worker = keepDeadLetters(desk);
  let lastId = 0;
  async function fail(attributes: Attributes = OWN_ATTRIBUTES): Promise<Message> {
    const publishTime = new Date(clock.now());
    await clock.advance(1_000);
    return { id: String((lastId += 1)), data: Buffer.from('{"customer":17}'), attributes, publishTime };
  }
  const deliver = async (message: Message, handler = worker): Promise<Message> => {
    await handler(message, world.contextOf('shop'));
    return message;
  };
  const attempts = async (state = 'open') => (await world.list({ state })).map((letter) => letter.attempts);
  return { ...world, fail, deliver, attempts };
}

test('neither a running worker nor a new one stores an erased dead letter again', async () => {
  const { desk, clock, fail, deliver, run, attempts } = createWorld();
  const message = await deliver(await fail());
  await run(ERASE, KEY);
  await clock.advance(31 * 24 * HOUR_MS);
  await deliver(message);
  await deliver(message, keepDeadLetters(desk));
  assert.deepEqual(await attempts(), []);
});

test('a failure after an erasure is stored, and an erased copy does not reopen it', async () => {
  const { fail, deliver, run, attempts } = createWorld();
  const erasedCopy = await deliver(await fail());
  await run(ERASE, KEY);
  await deliver(await fail());
  await run('dead-letters discard', KEY);
  await deliver(erasedCopy);
  assert.deepEqual([await attempts(), await attempts('discarded')], [[], [1]]);
});

test('an erasure covers a failure between its draft and its run', async () => {
  const { clock, fail, deliver, ask, apply, attempts } = createWorld();
  await deliver(await fail());
  const draft = await ask(ERASE, KEY);
  await clock.advance(HOUR_MS / 3);
  const secondCopy = await deliver(await fail());
  assert.deepEqual(await attempts(), [2], 'a draft must not drop a failure');
  await apply(draft);
  await deliver(secondCopy);
  assert.deepEqual(await attempts(), []);
});

test('a paused erasure covers the earlier copies of its erased dead letters, and no later failure', async () => {
  const { clock, fail, deliver, ask, sweep, attempts } = createWorld();
  const copies: Message[] = [];
  for (let index = 0; index < 100; index += 1)
    copies.push(await deliver(await fail({ ...OWN_ATTRIBUTES, index: String(index) })));
  const { id } = await ask(ERASE, { ...KEY, rate: 1 });
  await ask('plans apply', { id, reason: 'request' });
  clock.after(10_000, () => void ask('plans pause', { id }));
  await sweep();
  const countOpen = async () =>
    (await ask<{ deadLetters: [] }>('dead-letters list', { pageSize: 200 })).deadLetters.length;
  const remainingCount = await countOpen();
  assert.ok(remainingCount > 0 && remainingCount < 100, `${remainingCount} remain`);
  for (const copy of copies) await deliver(copy);
  assert.deepEqual([await countOpen(), new Set(await attempts())], [remainingCount, new Set([1])]);
  for (const { attributes } of copies) await deliver(await fail(attributes));
  assert.equal(await countOpen(), 100);
});

test('a copy that arrives between a deletion and the record of its result is not stored', async () => {
  const { desk, fail, deliver, run, attempts } = createWorld();
  const message = await deliver(await fail());
  const { remove } = desk.records;
  const removeAndDeliver: Records['remove'] = async (...args) => {
    const isRemoved = await remove(...args);
    await deliver(message);
    return isRemoved;
  };
  Object.assign(desk.records, { remove: removeAndDeliver });
  await run(ERASE, KEY);
  assert.deepEqual(await attempts(), []);
});

test("neither of two identical dead letters from Pub/Sub's own policy returns after an erasure", async () => {
  const { fail, deliver, run, list, attempts } = createWorld();
  const twins = [await deliver(await fail(POLICY_ATTRIBUTES)), await deliver(await fail(POLICY_ATTRIBUTES))];
  for (const [index, { id }] of (await list()).entries()) {
    await run(ERASE, { ids: [id] });
    for (const twin of twins) await deliver(twin);
    assert.deepEqual(await attempts(), index === 0 ? [1] : []);
  }
});

test('a delivery is retried if the erasures cannot be read', async (t) => {
  const { desk, fail, deliver, run, attempts } = createWorld();
  const message = await deliver(await fail());
  await run(ERASE, KEY);
  t.mock.method(desk.records, 'get', () => Promise.reject(storeUnavailable('timeout')), { times: 1 });
  await assert.rejects(deliver(message), { code: 'STORE_UNAVAILABLE' });
  await deliver(message);
  assert.deepEqual(await attempts(), []);
});

test('concurrent dead letters share one query, which lists no old plan a second time', async (t) => {
  const { desk, clock, fail, deliver, run } = createWorld();
  await deliver(await fail());
  await run(ERASE, KEY);
  await clock.advance(HOUR_MS);
  await deliver(await fail({ dedupId: 'first' }));
  const messages = [await fail({ dedupId: 'a' }), await fail({ dedupId: 'b' })];
  const [queries, reads] = [t.mock.method(desk.records, 'list'), t.mock.method(desk.records, 'get')];
  await Promise.all(messages.map((message) => deliver(message)));
  const pages = await Promise.all(queries.mock.calls.map(async ({ result }) => result));
  assert.deepEqual([pages.map((page) => page?.items.length), reads.mock.callCount()], [[0], 0]);
});

for (const [action, input, state] of [
  ['discard', KEY, 'discarded'],
  ['relaunch', { ...KEY, force: true }, 'settled'],
] as const) {
  test(`a failure from before Desk does not reopen a dead letter that failed again and is ${state}`, async () => {
    const { fail, deliver, run, attempts } = createWorld();
    const waitingCopy = await fail();
    const storedCopy = await deliver(await fail());
    await run(`dead-letters ${action}`, input);
    assert.deepEqual(await attempts(state), [1]);
    for (const copy of [waitingCopy, storedCopy]) await deliver(copy);
    assert.deepEqual([await attempts(), await attempts(state)], [[], [1]]);
  });
}

test("an earlier dead letter from Pub/Sub's own policy is stored, although an identical one is discarded", async () => {
  const { fail, deliver, run, attempts } = createWorld();
  const earlierTwin = await fail(POLICY_ATTRIBUTES);
  await deliver(await fail(POLICY_ATTRIBUTES));
  await run('dead-letters discard', { consumer: 'shop' });
  await deliver(earlierTwin);
  assert.deepEqual([await attempts(), await attempts('discarded')], [[1], [1]]);
});

test('a late second failure reopens a discarded dead letter whose list of copies is complete', async () => {
  const { fail, deliver, run, attempts } = createWorld();
  await deliver(await fail());
  const lateCopy = await fail();
  await run('dead-letters discard', KEY);
  await deliver(lateCopy);
  assert.deepEqual(await attempts(), [2]);
});

test("the first copy from Pub/Sub's own policy is recognized after ten failed retries", async () => {
  const { state, fail, deliver, run, attempts } = createWorld();
  const firstCopy = await deliver(await fail(POLICY_ATTRIBUTES));
  state.refuse = () => 'REFUSED';
  for (let count = 0; count < 10; count += 1)
    await run('dead-letters relaunch', { consumer: 'shop', force: true });
  await run('dead-letters discard', { consumer: 'shop' });
  await deliver(firstCopy);
  assert.deepEqual([await attempts(), await attempts('discarded')], [[], [11]]);
});
