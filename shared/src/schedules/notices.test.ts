import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../core/clock.ts';
import { ack } from '../core/outcome.ts';
import { withScheduleChanges } from '../desk/schedule-changes.ts';
import { scheduling } from '../fixtures/desk-schedules.ts';
import { deskWorld, topicOf } from '../fixtures/desk-world.ts';
import { select } from '../policies/select.ts';

const HOUR_MS = 3_600_000;
const HOURLY = { scheduleKey: 'k', scheduleCron: '0 * * * *' };
const CANCEL = { scheduleKey: 'k', cancel: 'true' };

test('a paused occurrence does not arrive if the consumer gets the resume before the pause', async () => {
  const world = scheduling();
  const { clock, delivered } = world;
  await world.publish('shop', 'digest', HOURLY);
  const pausedMs = (Math.floor(clock.now() / HOUR_MS) + 1) * HOUR_MS;
  const receivePause = await world.publishPastConsumer(CANCEL);
  await clock.advance(pausedMs + HOUR_MS / 2 - clock.now());
  await world.publish('shop', 'digest', HOURLY);
  await receivePause();
  await world.sweepAndWait(1 / 24);
  assert.deepEqual(
    delivered.map(({ after }) => Date.parse(after)),
    [pausedMs + HOUR_MS],
  );
});

test('an overdue occurrence still arrives if its schedule is only published again', async () => {
  const world = scheduling();
  const { clock, state, delivered } = world;
  await world.publish('shop', 'digest', HOURLY);
  const dueMs = (Math.floor(clock.now() / HOUR_MS) + 1) * HOUR_MS;
  state.isRepublisherDown = true;
  await clock.advance(dueMs + HOUR_MS / 4 - clock.now());
  await world.publish('shop', 'digest', HOURLY);
  state.isRepublisherDown = false;
  await world.sweepAndWait(1 / 48);
  assert.deepEqual(
    delivered.map(({ after }) => Date.parse(after)),
    [dueMs],
  );
});

const deadLetterTopic = topicOf('shop-dead-letters');
for (const [consumer, [policies, usesNotices]] of Object.entries({
  'with the defaults': [{ deadLetterTopic }, true],
  'with its own dead-letter topic': [{ deadLetterTopic: topicOf('rejected') }, undefined],
  'that selects its key': [{ deadLetterTopic, select: select({ scheduleKey: () => 'other' }) }, undefined],
}))
  test(`notices ${usesNotices ? 'can' : 'never'} hold the schedules of a consumer ${consumer}`, async () => {
    const world = deskWorld(policies);
    await world.publish('shop', 'reminder', { scheduleKey: 'k', delay: '1h' });
    const flags = [...world.ledger.entries().values()].map(({ delayed }) => delayed.usesNotices);
    assert.deepEqual(flags, [usesNotices]);
  });

for (const [cause, [code, isStored]] of Object.entries({
  'denies access': [7, true],
  'is down': [14, false],
}))
  test(`the dead letter of a change is ${isStored ? 'stored' : 'retried'} if the ledger ${cause}`, async (t) => {
    const { desk, ledger, contextOf, clock } = deskWorld();
    t.mock.method(ledger, 'addNotice', () => Promise.reject(Object.assign(new Error('failed'), { code })));
    const keepDeadLetter = t.mock.fn(async () => ack());
    const attributes = { ...CANCEL, deadLetterReason: 'INVALID_ATTRIBUTE' };
    const message = { id: '1', data: Buffer.alloc(0), attributes, publishTime: new Date(clock.now()) };
    const handled = withScheduleChanges(desk, keepDeadLetter)(message, contextOf('shop'));
    await (isStored ? handled : assert.rejects(handled, /failed/));
    assert.equal(keepDeadLetter.mock.callCount(), Number(isStored));
  });

for (const [history, [changes, expectedHours]] of Object.entries({
  'a pause and a resume': [
    [CANCEL, HOURLY],
    [2, 3, 4],
  ],
  'an edit that keeps some of its times': [[{ ...HOURLY, scheduleCron: '0 */2 * * *' }], [2, 4]],
}))
  test(`a series keeps its wanted occurrences through ${history} while its consumer is down`, async () => {
    const world = scheduling();
    const { clock, delivered } = world;
    const midnightMs = Math.ceil(clock.now() / (24 * HOUR_MS)) * 24 * HOUR_MS;
    await clock.advance(midnightMs + 60_000 - clock.now());
    await world.publish('shop', 'digest', HOURLY);
    for (const attributes of changes) {
      await world.publishPastConsumer(attributes);
      await clock.advance(HOUR_MS);
    }
    await clock.advance(midnightMs + 4.5 * HOUR_MS - clock.now());
    assert.deepEqual(
      delivered.map(({ atMs }) => Math.round((atMs - midnightMs) / 60_000) / 60),
      expectedHours,
    );
  });

test('a burst of due schedules reads the notices of at most 40 keys at once', async (t) => {
  const world = scheduling();
  const { clock, ledger, delivered } = world;
  const dueMs = clock.now() + HOUR_MS;
  for (let index = 0; index < 80; index += 1) await world.schedule(`k${index}`, dueMs);
  const change = ledger.change.bind(ledger);
  const reads = { running: 0, max: 0 };
  t.mock.method(ledger, 'change', async (id, rule, readsNotices) => {
    if (readsNotices) {
      reads.max = Math.max(reads.max, (reads.running += 1));
      await sleep(clock, 1_000);
      reads.running -= 1;
    }
    return change(id, rule, readsNotices);
  });
  await clock.advance(HOUR_MS + 5_000);
  assert.deepEqual([reads.max, delivered.length], [40, 80]);
});
