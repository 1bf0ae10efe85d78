/** Tests the retry of a dead letter whose schedule was canceled or replaced after it failed, and its Look up. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shortHash } from '../../core/hash.ts';
import { SCHEDULE_MARK } from '../../core/own-attributes.ts';
import { deskWorld } from '../../fixtures/desk-world.ts';
import { recordFailedRun } from '../../schedules/cancellation.ts';
import { entryId } from '../../schedules/entry.ts';

const OWNER = { consumer: 'shop', source: 'projects/p/subscriptions/shop' };
const ID = entryId({ ...OWNER, key: 'trial' });
const MARK = { [SCHEDULE_MARK]: ID };
const FUNCTION_MARK = { [SCHEDULE_MARK]: `${ID}/${shortHash('d')}`, dedupId: 'd' };
const CANCEL = { scheduleKey: 'trial', cancel: 'true' };
const NEXT = { scheduleKey: 'trial', delay: '7d' };

for (const [history, mark, changes, expected] of [
  ['no change', MARK, [], 'runs'],
  ['a cancellation', MARK, [CANCEL], 'replaced'],
  ['a cancellation and a new schedule', MARK, [CANCEL, NEXT], 'replaced'],
  ['a new schedule', MARK, [NEXT], 'rescheduled'],
  ["its handler's own cancellation", MARK, [{ ...CANCEL, ...MARK }], 'rescheduled'],
  ['a new schedule at a function', FUNCTION_MARK, [NEXT], 'rescheduled'],
  ['a cancellation at a function', FUNCTION_MARK, [CANCEL], 'rescheduled'],
] as const) {
  for (const force of [false, true]) {
    test(`after ${history}, a failed reminder is ${expected} ${force ? 'with' : 'without'} force`, async () => {
      const world = deskWorld();
      const { desk, state, run, effects, clock } = world;
      if (mark === MARK) Object.assign(desk.description.functions[0]!, { kind: 'subscriber' });
      await world.publish('shop', 'first', NEXT);
      state.refuse = () => 'BROKEN';
      await world.publish('shop-return', 'reminder', mark);
      state.refuse = () => undefined;
      await clock.advance(1_000);
      for (const attributes of changes) await world.publish('shop', '', attributes);
      const { items } = await run('dead-letters relaunch', { consumer: 'shop', force });
      const isSent = expected === 'runs' || (expected === 'rescheduled' && force);
      assert.deepEqual([items[0]?.class, effects.length], [expected, Number(isSent)]);
    });
  }
}

for (const [hasFailed, verdict, stateName] of [
  [true, /^Cancelled at shop: its handler failed at .* no retry runs/, 'cancelled after a failure'],
  [false, /^Done at shop: .* A cancellation at .* came too late/, 'delivered'],
] as const) {
  test(`Look up names the cancellation of a published reminder that ${hasFailed ? 'failed' : 'succeeded'}`, async () => {
    const world = deskWorld();
    const { ledger, clock, ask } = world;
    await world.publish('shop', 'reminder', { scheduleKey: 'trial', delay: '1m' });
    await ledger.change(ID, (entry) => ({ answer: 0, entry: { ...entry!, state: 'delivered' } }));
    await clock.advance(120_000);
    const message = { id: '1', data: Buffer.alloc(0), attributes: {}, publishTime: new Date(clock.now()) };
    if (hasFailed)
      await ledger.change(
        ID,
        recordFailedRun(OWNER, message, () => 0),
      );
    await clock.advance(60_000);
    await world.publish('shop', '', CANCEL);
    const result = await ask('lookup', { q: 'trial' });
    assert.match(result.verdict, verdict);
    assert.doesNotMatch(JSON.stringify(result), /doneAt/);
    assert.equal((await ask('schedules show', { key: 'trial' })).stateName, stateName);
  });
}

test('Look up does not call a reminder done while its handler fails', async () => {
  const world = deskWorld();
  const { ledger, clock, ask } = world;
  await world.publish('shop', 'reminder', { scheduleKey: 'trial', delay: '1m' });
  await ledger.change(ID, (entry) => ({ answer: 0, entry: { ...entry!, state: 'delivered' } }));
  await clock.advance(120_000);
  const message = { id: '1', data: Buffer.alloc(0), attributes: {}, publishTime: new Date(clock.now()) };
  await ledger.change(
    ID,
    recordFailedRun(OWNER, message, () => 0),
  );
  assert.match((await ask('lookup', { q: 'trial' })).verdict, /^Unknown at shop: .* last failed at/);
});

test('a moved reminder is still rescheduled when it is older than the records', async () => {
  const world = deskWorld();
  const { desk, state, run, clock } = world;
  Object.assign(desk.description.functions[0]!, { kind: 'subscriber' });
  await world.publish('shop', 'first', NEXT);
  state.refuse = () => 'BROKEN';
  await world.publish('shop-return', 'reminder', { ...MARK, dedupId: 'd' });
  state.refuse = () => undefined;
  await clock.advance(1_000);
  await world.publish('shop', '', { ...NEXT, delay: '20d' });
  await clock.advance(9 * 86_400_000);
  const [item] = (await run('dead-letters relaunch', { consumer: 'shop' })).items;
  assert.equal(item?.class, 'rescheduled');
  assert.match(item.note, /older than the records/);
});
