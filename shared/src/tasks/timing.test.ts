import assert from 'node:assert/strict';
import { test } from 'node:test';
import { agreedTime, MAX_HOP_MS, nextStep, MAX_EARLY_WAIT_MS, scheduleTimeFor } from './timing.ts';

const dueTimeMs = Date.UTC(2030, 0, 1);
const DAY_MS = 86_400_000;

test('L9 (a): agreedTime returns the earlier of the local time and the latest Pub/Sub publish time', () => {
  let ownMs = dueTimeMs;
  const time = agreedTime({ now: () => ownMs });
  assert.equal(time.nowMs(), undefined);
  time.saw({ publishTime: new Date(dueTimeMs + 1_000), assumedPublishTime: 'not set' });
  assert.equal(time.nowMs(), undefined, 'the arrival by the same clock is no second one');
  time.saw({ publishTime: new Date(dueTimeMs - 5_000) });
  time.saw({ publishTime: new Date(dueTimeMs - 9_000) });
  assert.equal(time.nowMs(), dueTimeMs - 5_000);
  ownMs = dueTimeMs + DAY_MS;
  assert.equal(time.nowMs(), dueTimeMs - 5_000, 'the process’s clock alone moves nothing');
  ownMs = dueTimeMs - DAY_MS;
  assert.equal(time.nowMs(), dueTimeMs - DAY_MS, 'nor does Pub/Sub’s');
});

test('L9 (b): an intermediate task of a long delay never publishes, even after the due time', () => {
  for (const untilDueMs of [22_000, 5_000, 2_000, 1, 0, -1, -29_999, -30_000, -DAY_MS]) {
    const nowMs = dueTimeMs - untilDueMs;
    const step = nextStep({
      dueTimeMs,
      scheduleTimeMs: dueTimeMs - 22_000,
      etaMs: dueTimeMs - 22_000,
      nowMs,
    });
    assert.deepEqual(step, { kind: 'reschedule', restMs: 0 }, `${untilDueMs} ms before the due time`);
    assert.equal(scheduleTimeFor(dueTimeMs, nowMs), dueTimeMs);
  }
});

test('the last task of a delay publishes at its due time, and waits if it is up to 5 s early', () => {
  const final = { dueTimeMs, scheduleTimeMs: dueTimeMs, etaMs: dueTimeMs };
  assert.deepEqual(nextStep({ ...final, nowMs: dueTimeMs }), { kind: 'publish' });
  assert.deepEqual(nextStep({ ...final, nowMs: dueTimeMs - 1 }), { kind: 'wait', milliseconds: 1 });
  assert.deepEqual(nextStep({ ...final, nowMs: dueTimeMs - MAX_EARLY_WAIT_MS }), {
    kind: 'wait',
    milliseconds: MAX_EARLY_WAIT_MS,
  });
});

test('the last task of a delay waits 5 s and is rescheduled if it is more than 5 s early', () => {
  const final = { dueTimeMs, scheduleTimeMs: dueTimeMs, etaMs: dueTimeMs };
  assert.deepEqual(nextStep({ ...final, nowMs: dueTimeMs - MAX_EARLY_WAIT_MS - 1 }), {
    kind: 'reschedule',
    restMs: MAX_EARLY_WAIT_MS,
  });
  assert.deepEqual(nextStep({ ...final, nowMs: dueTimeMs - DAY_MS }), {
    kind: 'reschedule',
    restMs: MAX_EARLY_WAIT_MS,
  });
});

test('the last task of a delay publishes on a retry, when its schedule time header is after the due time', () => {
  const late = dueTimeMs + 90_000;
  assert.deepEqual(nextStep({ dueTimeMs, scheduleTimeMs: dueTimeMs, etaMs: late, nowMs: late }), {
    kind: 'publish',
  });
});

test('the last task of a delay is rescheduled if the queue ran it early, regardless of the local clock', () => {
  const forced = { dueTimeMs, scheduleTimeMs: dueTimeMs, etaMs: dueTimeMs - 20_000 };
  assert.deepEqual(nextStep({ ...forced, nowMs: dueTimeMs }), {
    kind: 'reschedule',
    restMs: MAX_EARLY_WAIT_MS,
  });
  assert.deepEqual(nextStep({ ...forced, nowMs: dueTimeMs - 1 }), {
    kind: 'reschedule',
    restMs: MAX_EARLY_WAIT_MS,
  });
  for (const aheadMs of [30_000, 3_600_000, DAY_MS]) {
    assert.deepEqual(nextStep({ ...forced, nowMs: dueTimeMs + aheadMs }), {
      kind: 'reschedule',
      restMs: MAX_EARLY_WAIT_MS,
    });
  }
});

test('the last task of a delay publishes if its schedule time header is truncated to seconds or missing', () => {
  const odd = dueTimeMs + 999;
  assert.deepEqual(nextStep({ dueTimeMs: odd, scheduleTimeMs: odd, etaMs: dueTimeMs, nowMs: odd }), {
    kind: 'publish',
  });
  assert.deepEqual(nextStep({ dueTimeMs: odd, scheduleTimeMs: odd, nowMs: odd }), { kind: 'publish' });
});

test('B22: a task is scheduled at most 23 days ahead, eight days before Cloud Tasks deletes it', () => {
  assert.equal(MAX_HOP_MS, 23 * DAY_MS);
  assert.equal(scheduleTimeFor(dueTimeMs, dueTimeMs - 23 * DAY_MS), dueTimeMs);
  assert.equal(scheduleTimeFor(dueTimeMs, dueTimeMs - 23 * DAY_MS - 1), dueTimeMs - 1);
  assert.equal(scheduleTimeFor(dueTimeMs, dueTimeMs - 90 * DAY_MS), dueTimeMs - 67 * DAY_MS);
});
