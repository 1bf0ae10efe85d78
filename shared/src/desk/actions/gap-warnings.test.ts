import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PermanentError } from '../../core/errors.ts';
import { silent } from '../../core/log.ts';
import { deskWorld, topicOf } from '../../fixtures/desk-world.ts';
import { outbox } from '../../outbox/outbox.ts';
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

test('a failed plain row stops a skip and a fill only if it has the missing number', async () => {
  const { world } = await withGap();
  const row = { id: 'r', code: 'PUBLISH_REFUSED', text: 'schema', key: 'k', number: 2 };
  Object.assign(world.outbox, { listFailures: async () => ({ rows: [row], streams: [] }) });
  const fill = () => world.ask('streams fill', { key: 'k', number: 2, set: ['lost=yes'] });
  assert.equal(await skipCaseOf(world), 'unpublished');
  await assert.rejects(fill(), /outbox skip/);
  row.number = 4;
  assert.deepEqual([await skipCaseOf(world), (await fill()).counts.pending], ['gap', 1]);
});
