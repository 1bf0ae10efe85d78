import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deskWorld, EDITOR } from '../../fixtures/desk-world.ts';
import { select } from '../../policies/select.ts';

test('the lookup action tells a viewer why a message has not arrived, without showing its content', async () => {
  const world = deskWorld();
  world.state.refuse = () => 'BUG';
  const cases = [
    ['a', { dedupId: 'a' }, /^Dead-lettered by shop/],
    ['b', { dedupId: 'b', sequenceKey: 'k', sequence: '2' }, /message 1 is missing/],
    ['c', { scheduleKey: 'c', delay: '9000' }, /delayed until/],
  ] as const;
  for (const [q, attributes, verdict] of cases) {
    await world.publish('shop', 'secret', { ...attributes, name: 'secret' });
    const found = await world.ask<{ verdict: string }>('lookup', { q }, { ...EDITOR, role: 'viewer' });
    assert.match(found.verdict, verdict);
    assert.doesNotMatch(JSON.stringify(found), /secret/);
  }
});

test('without Cloud Tasks access, the lookup action explains why it finds no record of a delayed message', async () => {
  const world = deskWorld();
  await world.publish('shop', 'later', { dedupId: 'a', delay: '9000' });
  const found = await world.ask('lookup', { q: 'a' });
  assert.match(JSON.stringify(found), /the tasks of .*403.*Desk found no record/);
});

test("the lookup action reports a stream's missing message, and which message is next after a skip", async () => {
  const world = deskWorld();
  const verdictOf = async (q: string) => (await world.ask<{ verdict: string }>('lookup', { q })).verdict;
  await world.publish('shop', 'b', { sequenceKey: 'k', sequence: '2' });
  assert.match(await verdictOf('k#1'), /has not arrived, and the stream is waiting for it/);
  const { id, warning } = await world.ask('streams skip', { consumer: 'shop', keys: ['k'] });
  assert.equal(warning, 'This cannot be undone.');
  await world.ask('plans apply', { id, reason: 'lost' });
  assert.match(await verdictOf('k#2'), /is next.*within a minute/);
});

test('the lookup action names the selector that has replaced the searched dedupId', async () => {
  const dedupId = ['attribute:shop', 'attribute:dedupId'];
  const world = deskWorld({ select: select({ dedupId }) }, { SELECT_DEDUP_ID: JSON.stringify(dedupId) });
  await world.publish('shop', 'a', { shop: 'berlin', dedupId: '17' });
  assert.match(JSON.stringify(await world.ask('lookup', { q: '17' })), /shop uses .*attribute:shop/);
  assert.match((await world.ask<{ verdict: string }>('lookup', { q: '["berlin","17"]' })).verdict, /^Done/);
});
