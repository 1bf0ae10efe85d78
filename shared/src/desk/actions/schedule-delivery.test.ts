import assert from 'node:assert/strict';
import { test } from 'node:test';
import { scheduling } from '../../fixtures/desk-schedules.ts';
import { progressOf } from '../plans/plan.ts';

const ONCE = { scheduleKey: 'k', delay: '1d' };
const WEEKLY = { scheduleKey: 'k', scheduleCron: '0 9 * * SUN' };
const CANCEL = { scheduleKey: 'k', cancel: 'true' };

/** Applies "Deliver now" to the schedule `k`. No sweep has run since. */
async function startDelivery(attributes: Readonly<Record<string, string>>) {
  const world = scheduling();
  await world.publish('shop', 'digest', attributes);
  const { id } = await world.ask('schedules deliver', { keys: ['k'] });
  const report = await world.ask('plans apply', { id, reason: 'last time' });
  return { ...world, report, result: () => world.finish(id) };
}

for (const [name, attributes] of Object.entries({ 'one-time': ONCE, recurring: WEEKLY })) {
  test(`"Deliver now" is not done before a ${name} schedule is published`, async () => {
    const { report } = await startDelivery(attributes);
    assert.deepEqual([report.state, progressOf(report)], ['running', '1 sent']);
    assert.match(report.waitsFor ?? '', /next sweep/);
  });

  for (const [change, changeAttributes, note] of [
    ['cancelled', CANCEL, /cancelled first/],
    ['replaced', { ...ONCE, delay: '30d' }, /replaced or moved first/],
  ] as const) {
    test(`"Deliver now" reports a ${name} schedule that was ${change} before the sweep`, async () => {
      const world = await startDelivery(attributes);
      await world.publish('shop', 'other', changeAttributes);
      await world.sweepAndWait(0);
      const plan = await world.result();
      assert.deepEqual([progressOf(plan), world.delivered], ['1 changed', []]);
      assert.match(plan.items[0]?.note ?? '', note);
    });

    test(`"Deliver now" is done if a ${name} schedule is ${change} after its delivery`, async () => {
      const world = await startDelivery(attributes);
      await world.sweepAndWait(0.0001);
      await world.publish('shop', 'other', changeAttributes);
      assert.deepEqual([progressOf(await world.result()), world.delivered.length], ['1 done', 1]);
    });
  }
}

test('"Deliver now" stops after its wait if the republisher is down, and the message still arrives', async () => {
  const world = await startDelivery(ONCE);
  world.state.isRepublisherDown = true;
  await world.sweepAndWait(0);
  const plan = await world.result();
  assert.deepEqual([plan.state, progressOf(plan)], ['stopped', '1 failed']);
  assert.match(plan.items[0]?.note ?? '', /not delivered yet. It stays due/);
  world.state.isRepublisherDown = false;
  await world.sweepAndWait(0.1);
  assert.equal(world.delivered.length, 1);
});

test('"Deliver now" waits for a sweep that runs every five minutes', async () => {
  const world = await startDelivery(ONCE);
  world.clock.after(300_000, () => void world.sweepLedger());
  assert.equal(progressOf(await world.result()), '1 done');
});

test('"Deliver now" names a cancellation whose notice arrives after the move', async () => {
  const world = await startDelivery(ONCE);
  const originPublishTime = new Date(world.report.draftedAtMs - 10).toISOString();
  await world.publishPastConsumer({ ...CANCEL, originPublishTime });
  await world.sweepAndWait(0);
  const plan = await world.result();
  assert.deepEqual([progressOf(plan), world.delivered], ['1 changed', []]);
  assert.match(plan.items[0]?.note ?? '', /not delivered: its key was cancelled at/);
});
