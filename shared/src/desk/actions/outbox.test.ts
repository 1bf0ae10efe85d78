import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PermanentError } from '../../core/errors.ts';
import { silent } from '../../core/log.ts';
import type { OutgoingMessage } from '../../core/message.ts';
import type { OutboxFailures } from '../../outbox/outbox-store.ts';
import { outbox, type SlotOptions } from '../../outbox/outbox.ts';
import { relay } from '../../outbox/relay.ts';
import { deskWorld, EDITOR, topicOf } from '../../fixtures/desk-world.ts';
import { perform } from '../perform.ts';

/** Creates two outbox rows. The first publish of the first row fails permanently, but a later publish would succeed. */
async function afterRefusal(slot: SlotOptions) {
  const world = deskWorld();
  const { clock, outbox: store } = world;
  const refused = new Set(['1']);
  const publish = async (message: OutgoingMessage) => {
    if (refused.delete(String(Buffer.from(message.data)))) throw new PermanentError('SCHEMA', 'refused');
    return world.desk.publisher.publish(message);
  };
  for (const data of ['1', '2'])
    await clock.until(
      store.transact(async (transaction) =>
        (await outbox(store).reserve(transaction, slot)).add({
          topic: topicOf('out'),
          data: Buffer.from(data),
          attributes: {},
        }),
      ),
    );
  /** Runs one more sweep and returns the data of every message published so far. */
  const sweep = async () => {
    await clock.advance(120_000);
    await clock.until(relay(store, { publish }, { clock, log: silent }).sweep(world.contextOf('shop')));
    return world.published.map(({ data }) => String(data));
  };
  await sweep();
  return { ask: world.ask, sweep, world };
}

for (const [name, input, published] of [
  ['resume', {}, ['1', '2']],
  ['skip', { number: 1 }, ['2']],
] as const) {
  test(`after "outbox ${name}" on a blocked stream, the relay publishes the rows numbered ${published.join(' and ')}`, async () => {
    const { ask, sweep } = await afterRefusal({ sequenceKey: 'k' });
    const change = () => ask(`outbox ${name}`, { key: 'k', reason: 'mended', ...input });
    assert.deepEqual(await sweep(), []);
    assert.partialDeepStrictEqual(await change(), { isChanged: true });
    assert.deepEqual(await sweep(), published);
    assert.partialDeepStrictEqual(await change(), { isChanged: false });
  });
}

test('outbox skip prefers the blocked stream to a failed plain row with the same key and number', async () => {
  const { ask, sweep, world } = await afterRefusal({ sequenceKey: 'k' });
  const skippedPlainRows = [];
  world.outbox.skipPlainRow = async (key, number) => skippedPlainRows.push([key, number]) > 0;
  await ask('outbox skip', { key: 'k', number: 2, reason: 'invalid' });
  await ask('outbox skip', { key: 'k', number: 1, reason: 'invalid' });
  assert.deepEqual([await sweep(), skippedPlainRows], [['2'], [['k', 2]]]);
});

test('after outbox reopen, the relay publishes a row that outbox status listed as failed', async () => {
  const { ask, sweep } = await afterRefusal({});
  assert.deepEqual(await sweep(), ['2']);
  const { rows } = await ask<OutboxFailures>('outbox status');
  assert.partialDeepStrictEqual(await ask('outbox reopen', { row: rows[0]!.id, reason: 'mended' }), {
    isChanged: true,
  });
  assert.deepEqual(await sweep(), ['2', '1']);
});

test('outbox reopen with "all" reaches the oldest rows, even if newer rows fail again at once', async () => {
  const world = deskWorld();
  const failedIds = Array.from({ length: 2_500 }, (_, index) => `row-${index}`);
  const reopenedIds = [];
  Object.assign(world.outbox, {
    listFailures: async (limit) => ({ streams: [], rows: failedIds.slice(0, limit).map((id) => ({ id })) }),
    reopen: async (id) => reopenedIds.push(id) > 0,
  });
  assert.match((await world.ask('outbox reopen', { all: true, reason: 'mended' })).text, /^2500 rows/);
  assert.deepEqual(reopenedIds, failedIds);
});

test('outbox reopen takes either a row or "all"', async () => {
  const { ask, sweep } = await afterRefusal({});
  await sweep();
  for (const input of [{}, { row: 'a', all: true }])
    await assert.rejects(ask('outbox reopen', { ...input, reason: 'mended' }), /either a row or "all"/);
  await ask('outbox reopen', { all: true, reason: 'mended' });
  assert.deepEqual(await sweep(), ['2', '1']);
});

test('the overview reports outbox failures of a subscriber that may run a saga', async () => {
  const { desk, clock } = (await afterRefusal({})).world;
  const functions = desk.description.functions.map((each) => ({
    ...each,
    kind: 'subscriber' as const,
    hasOutbox: false,
  }));
  const { view } = await clock.until(
    perform({ ...desk, description: { ...desk.description, functions } }, EDITOR, 'overview', {}),
  );
  assert.match(JSON.stringify(view), /cannot publish some messages/);
});

test('outbox reopen rejects a row ID that is not a valid Firestore document ID', async () => {
  for (const row of ['a/b', '..', '__x__'])
    await assert.rejects(
      deskWorld().ask('outbox reopen', { row, reason: 'mended' }),
      /no row with such an ID/,
    );
});
