import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { PermanentError } from '../../core/errors.ts';
import { silent } from '../../core/log.ts';
import { deskWorld, topicOf } from '../../fixtures/desk-world.ts';
import { outbox } from '../../outbox/outbox.ts';
import type { UnpublishedPlainRow } from '../../outbox/outbox-store.ts';
import { relay } from '../../outbox/relay.ts';

async function withGap() {
  const world = deskWorld();
  await world.publish('shop', '3', { sequenceKey: 'k', sequence: '3' });
  const readRemarks = async () => {
    const skip = await world.ask('streams skip', { keys: 'k' });
    const fill = await world.ask('streams fill', { key: 'k', number: 2, set: ['lost=yes'] });
    assert.deepEqual([skip.counts.pending, fill.counts.pending], [1, 1]);
    assert.deepEqual(
      fill.remarks.filter((text) => text.startsWith('A missing')),
      skip.remarks,
    );
    return skip.remarks.join();
  };
  return { world, readRemarks };
}

test('a skip and a fill warn only if the backlog is overdue', async () => {
  const { world, readRemarks } = await withGap();
  world.state.oldestSeconds = 30;
  assert.equal(await readRemarks(), '');
  world.state.oldestSeconds = 600;
  assert.match(await readRemarks(), /backlog of shop/);
});

async function addRow({ clock, outbox: store }: ReturnType<typeof deskWorld>, sequenceKey: string) {
  const message = { topic: topicOf('shop'), data: Buffer.from('1'), attributes: {} };
  await clock.until(
    store.transact(async (transaction) =>
      (await outbox(store).reserve(transaction, { sequenceKey })).add(message),
    ),
  );
}

test("a skip and a fill warn of another key's outbox row while it is overdue, but not of its failure", async () => {
  const { world, readRemarks } = await withGap();
  const { clock, outbox: store } = world;
  await addRow(world, 'another');
  assert.equal(await readRemarks(), '');
  await clock.advance(120_000);
  assert.match(await readRemarks(), /outbox status/);
  const publisher = { publish: () => Promise.reject(new PermanentError('PUBLISH_REFUSED', 'schema')) };
  await clock.until(relay(store, publisher, { clock, log: silent }).sweep(world.contextOf('shop')));
  assert.equal((await store.listFailures(1)).streams.length, 1);
  assert.equal(await readRemarks(), '');
});

const skipCaseOf = async ({ ask }: ReturnType<typeof deskWorld>, input = {}) =>
  (await ask('streams skip', { keys: 'k', ...input })).items[0].class;

test('a skip needs force while a missing number is unpublished in the outbox', async () => {
  const { world } = await withGap();
  const { clock, outbox: store } = world;
  await addRow(world, 'k');
  assert.deepEqual(
    [await skipCaseOf(world), await skipCaseOf(world, { force: true })],
    ['unpublished', 'gap'],
  );
  await clock.advance(120_000);
  const publisher = { publish: async () => 'lost' };
  await clock.until(relay(store, publisher, { clock, log: silent }).sweep(world.contextOf('shop')));
  assert.equal(await skipCaseOf(world), 'gap');
});

/** The in-memory outbox has no plain rows. `state` is the result of the search. By default, its row has the missing number. */
async function withPlainRow(fields: Partial<UnpublishedPlainRow> = {}) {
  const { world } = await withGap();
  const row = { key: 'k', number: 2, topic: topicOf('shop'), isFailed: false, ...fields };
  const state = { rows: [row], isComplete: true };
  const search = mock.fn(async () => state);
  Object.assign(world.outbox, { listUnpublishedPlainRows: search });
  const fill = () => world.ask('streams fill', { key: 'k', number: 2, set: ['lost=yes'] });
  return { world, state, search, fill };
}

for (const [title, fields, advice] of [
  ['a pending plain row', {}, /number 2 waits in the outbox.*outbox: true/],
  ['a failed plain row', { isFailed: true }, /outbox skip/],
  ['a failed plain row without a valid topic', { isFailed: true, topic: undefined }, /outbox skip/],
] as const) {
  test(`${title} stops a skip and a fill of its number`, async () => {
    const { world, fill } = await withPlainRow(fields);
    assert.equal(await skipCaseOf(world), 'unpublished');
    await assert.rejects(fill(), advice);
  });
}

for (const fields of [{ key: 'other' }, { number: 4 }, { topic: topicOf('other'), isFailed: true }]) {
  test(`a plain row with ${JSON.stringify(fields)} stops neither a skip nor a fill`, async () => {
    const { world, fill } = await withPlainRow(fields);
    assert.deepEqual([await skipCaseOf(world), (await fill()).counts.pending], ['gap', 1]);
  });
}

test("a plain row stops a skip if a function forwards its topic to the consumer's topic", async () => {
  const { world } = await withPlainRow({ topic: topicOf('plain') });
  Object.assign(world.desk.description.functions[1], { targetTopic: topicOf('shop') });
  assert.equal(await skipCaseOf(world), 'unpublished');
});

test('an outbox that is too full to search stops a fill, and a skip without force', async () => {
  const { world, state, fill } = await withPlainRow({ key: 'other' });
  state.isComplete = false;
  await assert.rejects(fill(), /over 10000 unpublished rows/);
  assert.deepEqual(
    [await skipCaseOf(world), await skipCaseOf(world, { force: true })],
    ['unpublished', 'gap'],
  );
});

test('a failed search for plain rows does not count as an empty outbox', async () => {
  const { world, search, fill } = await withPlainRow();
  search.mock.mockImplementation(() => Promise.reject(new PermanentError('NOT_READABLE', 'denied')));
  await assert.rejects(fill(), /denied/);
  await assert.rejects(skipCaseOf(world), /denied/);
});

test('a skip of several streams searches the plain rows once', async () => {
  const { world, search } = await withPlainRow();
  await world.publish('shop', '3', { sequenceKey: 'other', sequence: '3' });
  const { items } = await world.ask('streams skip', { state: 'waiting' });
  assert.deepEqual(items.map((item) => item.class).toSorted(), ['gap', 'unpublished']);
  assert.equal(search.mock.callCount(), 1);
});
