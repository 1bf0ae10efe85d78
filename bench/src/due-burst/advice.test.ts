/** Follows the advice of the lateness alert, which leads to docs/deploy/republisher.md#spread-a-burst. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import {
  DAY_MS,
  HOUR_MS,
  MINUTE_MS,
  NINE_MS,
  QUIET_STORE_CALLS_PER_SECOND,
  type Reminder,
  startReminders,
} from './reminders.ts';
import { plain, recurring, SPREAD } from './workloads.ts';

const SIZE = 0.002;
const USERS = 200;
const ALL_ONCE = { never: 0, once: USERS, more: 0 };
/** The dispatch delay at which the alert opens. */
const ALERT_SECONDS = 60;
/** Each publish with changed data leaves a task, so the burst outlasts the last new time. */
const LONG_BURST = { publishes: 7 };
const LAST_NIGHT_MS = NINE_MS - 7 * HOUR_MS;
const AFTER_NEW_TIMES_MS = NINE_MS + SPREAD.minutes * MINUTE_MS;

async function startWith(reminder: Reminder, { publishes = 1, storeCallsPerSecond = Infinity } = {}) {
  const reminders = await startReminders(SIZE, storeCallsPerSecond);
  for (let hour = 0; hour < publishes; hour += 1)
    reminders.publishAt(NINE_MS - (20 - hour) * HOUR_MS, (user) => ({
      ...reminder(user),
      hour: String(hour),
    }));
  return reminders;
}

test('the page prints the expressions that these tests use', () => {
  const page = readFileSync(new URL('../../../docs/deploy/republisher.md', import.meta.url), 'utf8');
  assert.ok(page.includes(`add \`user % ${SPREAD.seconds}\` seconds to \`deliverAt\``));
  assert.ok(page.includes(`use \`user % ${SPREAD.minutes}\` as the minute of \`scheduleCron\``));
});

test('a late burst of plain messages drains, and the next burst is on time if it is spread', async () => {
  // Fewer than 1,200 users would not fill the 1,200 seconds.
  const reminders = await startReminders(0.012, Infinity);
  reminders.publishAt(LAST_NIGHT_MS, plain());
  const late = await reminders.measure(NINE_MS);
  assert.ok(late.otherLateSeconds > ALERT_SECONDS);
  assert.deepEqual([late.missing, late.repeats], [0, 0]);
  reminders.publishAt(NINE_MS + HOUR_MS, plain(SPREAD.seconds, NINE_MS + DAY_MS));
  const spread = await reminders.measure(NINE_MS + DAY_MS);
  assert.deepEqual(spread, { tasksPerUser: 1, lateSeconds: 0, otherLateSeconds: 0, missing: 0, repeats: 0 });
});

test('a waiting plain message arrives twice if it is published again', async () => {
  const reminders = await startWith(plain());
  reminders.publishAt(LAST_NIGHT_MS, plain(SPREAD.seconds));
  assert.deepEqual(await reminders.countRuns(NINE_MS), { never: 0, once: 0, more: USERS });
});

for (const [name, weekday, periodMs, setup] of [
  ['daily schedules', '*', DAY_MS, {}],
  ['weekly schedules', 'MON', 7 * DAY_MS, {}],
  ['daily schedules on a quiet store', '*', DAY_MS, { storeCallsPerSecond: QUIET_STORE_CALLS_PER_SECOND }],
  ['daily schedules in a long burst', '*', DAY_MS, LONG_BURST],
] as const) {
  test(`${name} that change after the burst and their new times run once, and the second burst is spread`, async () => {
    const reminders = await startWith(recurring(weekday), setup);
    await reminders.measure(NINE_MS);
    reminders.publishAt(AFTER_NEW_TIMES_MS, recurring(weekday, SPREAD.minutes));
    assert.deepEqual(await reminders.countRuns(NINE_MS), ALL_ONCE);

    const first = await reminders.measure(NINE_MS + periodMs);
    assert.ok(first.otherLateSeconds > ALERT_SECONDS, 'The replaced tasks must still take their turn.');
    assert.deepEqual(await reminders.countRuns(NINE_MS + periodMs), ALL_ONCE);

    const second = await reminders.measure(NINE_MS + 2 * periodMs);
    assert.ok(second.otherLateSeconds < ALERT_SECONDS, `${second.otherLateSeconds} seconds late`);
    assert.deepEqual(await reminders.countRuns(NINE_MS + 2 * periodMs), ALL_ONCE);
  });
}

for (const [name, weekday] of [
  ['daily', '*'],
  ['weekly', 'MON'],
] as const) {
  test(`${name} schedules that a nightly sync changes before their old time run once`, async () => {
    const reminders = await startWith(recurring(weekday));
    reminders.publishAt(LAST_NIGHT_MS, recurring(weekday, SPREAD.minutes));
    assert.deepEqual(await reminders.countRuns(NINE_MS), ALL_ONCE);
  });

  test(`${name} schedules that have run and change before their new time run again`, async () => {
    const reminders = await startWith(recurring(weekday));
    reminders.publishAt(NINE_MS + 5 * MINUTE_MS, recurring(weekday, SPREAD.minutes));
    const { never, more } = await reminders.countRuns(NINE_MS);
    assert.ok(never === 0 && more > USERS / 2, `${more} ran twice, and ${never} did not run.`);
  });

  test(`${name} schedules that are still late and change after their new time do not run`, async () => {
    const reminders = await startWith(recurring(weekday), LONG_BURST);
    reminders.publishAt(AFTER_NEW_TIMES_MS, recurring(weekday, SPREAD.minutes));
    const { never, more } = await reminders.countRuns(NINE_MS);
    assert.ok(never > USERS / 2 && more === 0, `${more} ran twice, and ${never} did not run.`);
  });
}

test('a nightly sync repeats the schedules of a time zone in which their new time is still ahead', async () => {
  const inBangkok =
    (reminder: Reminder): Reminder =>
    (user) => ({ ...reminder(user), scheduleTimeZone: 'Asia/Bangkok' });
  const reminders = await startWith(inBangkok(recurring('*')));
  // 02:05 UTC is 09:05 in Bangkok.
  reminders.publishAt(LAST_NIGHT_MS + 5 * MINUTE_MS, inBangkok(recurring('*', SPREAD.minutes)));
  assert.ok((await reminders.countRuns(NINE_MS)).more > USERS / 2);
});
