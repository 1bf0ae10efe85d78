import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deskWorld, topicOf } from '../../testing/desk-world.ts';
import { progressOf } from '../plans/plan.ts';

test('of many blocked streams one is tried while the cause remains, and all once it is removed', async () => {
  const world = deskWorld();
  world.state.refuse = ({ data }) => (String(data) === '0' ? 'OTHER' : 'BUG');
  for (let key = 0; key <= 250; key += 1)
    await world.publish('shop', `${key}`, { sequenceKey: `${key}`, sequence: '1' });
  const selection = { state: 'blocked', error: 'BUG' };
  assert.equal(progressOf(await world.run('streams resume', selection)), '249 pending, 1 failed');
  world.state.refuse = () => undefined;
  assert.equal(progressOf(await world.run('streams resume', selection)), '250 done');
  assert.equal(new Set(world.effects).size, 250);
});

test('skips the gap that the dry run showed, and no other', async () => {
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

test('a number between skipped ranges that were joined is not called undelivered', async () => {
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

test('a stream of a former subscription is listed apart from those that a plan reaches', async () => {
  const world = deskWorld();
  await world.publish('former', 'a', { sequenceKey: 'k', sequence: '2' });
  const [, shop] = world.subscribers.get(topicOf('shop'))!;
  await world.clock.until(shop(world.published[0]!, { ...world.contextOf('shop'), source: 'former' }));
  const { streams, ofOtherSources } = await world.ask<Record<string, unknown[]>>('streams list');
  assert.deepEqual([streams?.length, ofOtherSources?.length], [0, 1]);
});
