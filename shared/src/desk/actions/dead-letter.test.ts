import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ack } from '../../core/outcome.ts';
import { type DeskWorld, deskWorld, EDITOR } from '../../fixtures/desk-world.ts';
import { latest as newestWins } from '../../policies/latest.ts';
import { memoryLatest } from '../../policies/latest/memory.ts';
import type { RetryResult } from '../dead-letters/last-retry.ts';
import { showDeadLetterAction as showAction } from '../dead-letters/show.ts';
import { perform } from '../perform.ts';
import { progressOf } from '../plans/plan.ts';

type Shown = Readonly<{
  id: string;
  version: string;
  state: string;
  lastRetry?: RetryResult;
  editable?: { data?: string };
}>;

const show = (world: DeskWorld, id: string, actor = EDITOR) =>
  world.ask<Shown>('dead-letters show', { id }, actor);

async function withDeadLetter(topic: string, data: string | Buffer, attributes = {}) {
  const world = deskWorld();
  await world.publish(topic, data, attributes);
  const { id, version } = await show(world, (await world.list())[0]!.id);
  return { world, id, version };
}

test('a retry form that is submitted three times sends the message once', async () => {
  const { world, id, version } = await withDeadLetter('dead', 'a');
  const retry = () => perform(world.desk, EDITOR, 'dead-letters resolve', { id, version });
  await world.clock.until(Promise.allSettled([retry(), retry()]));
  await world.clock.until(retry());
  await world.sweep();
  assert.equal(world.returned().length, 1);
  assert.partialDeepStrictEqual(await show(world, id), {
    state: 'settled',
    lastRetry: { status: 'succeeded' },
  });
  const { records } = await world.ask<{ records: { outcome: string }[] }>('audit', { target: id });
  assert.equal(records.filter(({ outcome }) => outcome.endsWith(': 1 done')).length, 1);
});

test('a retry that fails shows its error, and resubmitting the old form is rejected', async () => {
  const { world, id, version } = await withDeadLetter('dead', 'a');
  world.state.refuse = () => 'BUG';
  await world.ask('dead-letters resolve', { id, version });
  assert.match((await show(world, id)).lastRetry?.note ?? '', /BUG/);
  await assert.rejects(world.ask('dead-letters resolve', { id, version }), /has changed since/);
  assert.equal(world.returned().length, 1);
});

test('the dead letter page shows a late retry result without waiting for a sweep', async () => {
  const { world, id } = await withDeadLetter('dead', 'a');
  const subscriber = world.subscribers.get('projects/p/topics/shop-return')!;
  world.subscribers.delete('projects/p/topics/shop-return');
  await world.ask('dead-letters resolve', { id });
  assert.equal((await show(world, id)).lastRetry?.status, 'waiting');
  world.subscribers.set('projects/p/topics/shop-return', subscriber);
  await world.publish('shop-return', 'a', world.returned()[0]!.attributes);
  assert.equal((await show(world, id)).lastRetry?.status, 'succeeded');
});

test('a dead letter retry is reported as sent within a second if its consumer stores no results', async () => {
  const { world, id } = await withDeadLetter('dead', 'a', { deadLetterConsumer: 'plain' });
  const startedAt = world.clock.now();
  assert.partialDeepStrictEqual(await world.ask('dead-letters resolve', { id }), { plan: { state: 'done' } });
  assert.ok(world.clock.now() - startedAt < 1_000);
  assert.equal((await show(world, id)).lastRetry?.status, 'sent');
});

for (const [wait, expected] of [
  [undefined, '11 pending, 1 sent'],
  ['2s', '12 sent (unconfirmed)'],
] as const) {
  test(`a bulk retry to a consumer that stores no results shows "${expected}" after one sweep (wait: ${wait})`, async () => {
    const world = deskWorld();
    for (let count = 0; count < 12; count += 1)
      await world.publish('dead', 'a', { deadLetterConsumer: 'plain' });
    const { id } = await world.ask('dead-letters relaunch', { consumer: 'plain', wait });
    await world.ask('plans apply', { id, reason: 'fixed' });
    await world.sweep();
    assert.equal(progressOf(await world.ask('plans show', { id })), expected);
  });
}

test('a bulk retry says why it waits between trial batches, and does not wait after the last batch', async () => {
  const world = deskWorld();
  for (let count = 0; count < 3; count += 1)
    await world.publish('dead', 'a', { deadLetterConsumer: 'plain' });
  const { id, options } = await world.ask('dead-letters relaunch', { consumer: 'plain' });
  assert.deepEqual(options, [['Consumer', 'plain']]);
  const startedAt = world.clock.now();
  let plan = await world.ask('plans apply', { id, reason: 'fixed' });
  assert.match(plan.waitsFor ?? '', /waits up to 3m.*--wait/);
  for (let sweeps = 0; sweeps < 20 && plan.state === 'running'; sweeps += 1) {
    await world.sweep();
    plan = await world.ask('plans show', { id });
  }
  assert.equal(progressOf(plan), '3 sent (unconfirmed)');
  assert.equal(Math.floor((world.clock.now() - startedAt) / 60_000), 3);
});

test('after the data is edited and retried, Look up and the dead letter page show the success first', async () => {
  const world = deskWorld();
  world.state.refuse = () => 'BUG';
  await world.publish('shop', 'wrong', { dedupId: 'a' });
  world.state.refuse = () => undefined;
  const [original] = await world.list();
  const { id } = await world.ask('dead-letters fix', { id: original!.id, data: btoa('right') });
  const found = await world.ask<{ verdict: string; deadLetters: unknown[] }>('lookup', { q: 'a' });
  assert.match(found.verdict, /^Done at shop after it was edited and retried: .*leave no record/);
  assert.equal(found.deadLetters.length, 1);
  assert.partialDeepStrictEqual(found.deadLetters, [{ id, changed: { by: EDITOR.name } }]);
  const [heading] = showAction.view(await show(world, id), { id });
  assert.partialDeepStrictEqual(heading, { title: 'The retry succeeded in shop' });
});

test('dead-letters fix explains the expected format of a malformed attribute', async () => {
  const { world, id } = await withDeadLetter('dead', 'a');
  await assert.rejects(world.ask('dead-letters fix', { id, attributes: ['eu'] }), /Write each attribute as/);
  assert.partialDeepStrictEqual(await world.ask('dead-letters groups', {}), {
    groups: [{ isGrowing: false }],
  });
});

test('dead-letters fix requires an editor with data access, and stores nothing for an invalid edit', async () => {
  const { world, id, version } = await withDeadLetter('shop', 'a', { delay: 'soon' });
  for (const actor of [
    { ...EDITOR, role: 'operator' },
    { ...EDITOR, hidesData: true },
  ] as const) {
    await assert.rejects(world.ask('dead-letters fix', { id, attributes: ['delay=0'] }, actor), {
      code: 'DESK_FORBIDDEN',
    });
    assert.equal((await show(world, id, actor)).editable, undefined);
  }
  await assert.rejects(world.ask('dead-letters resolve', { id }), /Will fail again: .*delay/);
  await assert.rejects(
    world.ask('dead-letters fix', { id, attributes: ['delay=later'] }),
    /Will fail again: .*later/,
  );
  assert.equal((await show(world, id)).version, version);
  assert.deepEqual(world.returned(), []);
});

test('an edit removes omitted attributes but keeps dedupId and the origin attributes', async () => {
  const { world, id } = await withDeadLetter('shop', 'a', { delay: 'soon', dedupId: 'd', 'a=b': 'c' });
  await world.ask('dead-letters fix', { id, attributes: ['a=b=c', 'region=eu'] });
  const { originPublishTime, originMessageId, ...others } = world.returned()[0]!.attributes;
  assert.ok(originPublishTime && originMessageId);
  assert.deepEqual([others, world.effects], [{ dedupId: 'd', 'a=b': 'c', region: 'eu' }, ['a']]);
});

test('edited data is sent as a new dead letter, and the original is marked as discarded', async () => {
  const { world, id, version } = await withDeadLetter('dead', 'wrong');
  const input = { id, version, data: btoa('right') };
  const copy = await world.ask('dead-letters fix', input);
  await world.ask('dead-letters fix', input);
  assert.deepEqual(world.effects, ['right']);
  assert.partialDeepStrictEqual(await show(world, id), { state: 'discarded', editable: { data: 'wrong' } });
  assert.equal((await show(world, copy.id)).lastRetry?.status, 'succeeded');
});

test('data with CRLF, invalid UTF-8 or more than 64 KiB cannot be edited in the form', async () => {
  for (const data of ['a\r\nb', Buffer.from([0xff]), 'x'.repeat(65_537)]) {
    const { world, id } = await withDeadLetter('dead', data);
    assert.equal((await show(world, id)).editable!.data, undefined);
  }
});

test("for a consumer with the latest policy, a retry's dry run marks older versions of a key as replaced", async () => {
  const world = deskWorld({}, { LATEST_KEY: 'body:/id', LATEST_VERSION: 'body:/v' });
  const latest = memoryLatest({ clock: world.clock });
  const stores = world.desk.storesOf(world.desk.description.functions[0]!);
  Object.assign(world.desk, { storesOf: () => ({ ...stores, latest }) });
  const stage = newestWins(latest, { key: 'body:/id', version: 'body:/v', clock: world.clock });
  world.subscribers.set('projects/p/topics/shop', ['shop', stage(async () => ack())]);
  await world.publish('shop', '{"id":"p3","v":2}');
  for (const v of [1, 3]) await world.publish('dead', JSON.stringify({ id: 'p3', v }));
  const { items } = await world.ask('dead-letters relaunch', { key: 'p3' });
  assert.deepEqual(
    items.map((item) => item.class),
    ['runs', 'replaced'],
  );
});
