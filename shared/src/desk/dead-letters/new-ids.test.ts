/** Tests the retry of dead letters whose `dedupId` an operator has replaced. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { policyVariables } from '../../config/index.ts';
import { type DeskWorld, deskWorld } from '../../fixtures/desk-world.ts';
import { select } from '../../policies/select.ts';

const SHOP = { consumer: 'shop' };
const [FIRST, SECOND] = ['{"id":1,"n":1}', '{"id":1,"n":2}'];

/** The selector gives both messages one ID, so the last becomes a dead letter. */
async function afterSelectedConflict(last = SECOND) {
  const selectors = { dedupId: 'body:/id' } as const;
  const world = deskWorld({ select: select(selectors) }, policyVariables({ select: selectors }));
  for (const data of [FIRST, last]) await world.publish('shop', data);
  return { ...world, id: (await world.list())[0]!.id };
}

async function editAndRetry({ run }: DeskWorld, edit: object): Promise<void> {
  await run('dead-letters edit', edit);
  await run('dead-letters relaunch', SHOP);
}

test('a selector does not replace the new ID of a conflict', async () => {
  const world = await afterSelectedConflict();
  await editAndRetry(world, { ...SHOP, newDedupIds: true });
  assert.deepEqual(world.effects, [FIRST, SECOND]);
});

test('an ID that an operator sets also holds for a message in which the selector finds none', async () => {
  const world = await afterSelectedConflict('{}');
  await editAndRetry(world, { ids: world.id, set: 'dedupId=by-hand' });
  assert.deepEqual(world.effects, [FIRST, '{}']);
});

for (const data of [SECOND, '{"id":1,"n":3}'])
  test(`"Edit and retry" keeps a new ID if it sends ${data}`, async () => {
    const { id, ask, sweep, effects } = await afterSelectedConflict();
    await ask('dead-letters fix', { id, attributes: 'dedupId=by-hand', data: btoa(data) });
    await sweep();
    assert.deepEqual(effects, [FIRST, data]);
  });

test('"Edit and retry" selects the ID again if it changes only the data', async () => {
  const { id, ask, sweep, effects } = await afterSelectedConflict();
  await ask('dead-letters fix', { id, data: btoa('{"id":2}') });
  await sweep();
  assert.deepEqual(effects, [FIRST, '{"id":2}']);
});

test("a mark that a publisher has copied does not skip the selector in the retry of Pub/Sub's dead letter", async () => {
  const world = await afterSelectedConflict();
  await world.run('dead-letters discard', SHOP);
  const copied = {
    dedupId: 'edited/a',
    resentAs: 'renamed',
    CloudPubSubDeadLetterSourceSubscription: 'shop',
  };
  await world.publish('dead', '{"id":5}', copied);
  await world.run('dead-letters relaunch', SHOP);
  assert.equal(world.returned()[0]?.attributes['dedupId'], '5');
});

test('one edit gives each empty ID its own new ID, because nothing shows which messages are copies', async () => {
  const world = deskWorld();
  for (const data of ['a', 'tick', 'tick']) await world.publish('shop', data, { dedupId: '' });
  await editAndRetry(world, { ...SHOP, newDedupIds: true });
  assert.deepEqual(world.effects, ['a', 'tick', 'tick']);
});

test('a conflict from before the consumer acknowledged conflicts is no duplicate, and an edit sends it', async () => {
  const world = deskWorld({}, { DEDUP_ON_CONFLICT: 'ack' });
  await world.publish('shop', 'a', { dedupId: 'same' });
  await world.publish('dead', 'b', { dedupId: 'same', deadLetterReason: 'DEDUP_CONFLICT' });
  assert.equal((await world.ask('dead-letters relaunch', SHOP)).items[0]?.class, 'dedup-conflict');
  await editAndRetry(world, { ...SHOP, newDedupIds: true });
  assert.deepEqual(world.effects, ['a', 'b']);
});
