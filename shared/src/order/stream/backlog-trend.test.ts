import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BacklogTrend } from './backlog-trend.ts';

/** Simulates an hour, and returns the minutes with a report. Both rates are messages in a minute. */
function reportedMinutes({ arrivals, capacity = () => 100, isObserved = () => true }) {
  const trend = new BacklogTrend();
  const minutes = [];
  let [last, held] = [0, 0];
  for (let second = 0; second < 3_600; second += 15) {
    const minute = Math.floor(second / 60);
    held += arrivals(minute) / 4;
    const done = Math.min(held, capacity(minute) / 4);
    [last, held] = [last + done, held - done];
    if (isObserved(minute) && trend.record({ last, held }, second * 1_000)) minutes.push(minute);
  }
  return minutes;
}

test('a backlog that grows for ten minutes is reported once a minute, until it shrinks', () => {
  assert.deepEqual(reportedMinutes({ arrivals: (minute) => (minute < 13 ? 8_000 : 0) }), [10, 11, 12, 13]);
});

test('a backlog that grows in bursts is reported', () => {
  assert.equal(reportedMinutes({ arrivals: (minute) => (minute % 5 === 0 ? 8_000 : 0) })[0], 25);
});

for (const [title, traffic] of Object.entries({
  'an import that drains for an hour': { arrivals: (minute) => (minute < 8 ? 2_000 : 10) },
  'a second import while the first is draining': {
    arrivals: (minute) => ({ 0: 3_000, 11: 2_000 })[minute] ?? 10,
  },
  'a backlog of under 1,000 messages': { arrivals: () => 20, capacity: () => 4 },
  'a backlog that is only seconds old': { arrivals: () => 20_100, capacity: () => 20_000 },
  'a stream that catches up after a long gap': {
    arrivals: () => 400,
    capacity: (minute) => (minute < 30 ? 0 : 500),
  },
  'a second import after another process has drained the first': {
    arrivals: (minute) => ({ 0: 2_000, 40: 20_000 })[minute] ?? 0,
    isObserved: (minute) => minute === 0 || minute >= 40,
  },
}))
  test(`${title} is not reported`, () => assert.deepEqual(reportedMinutes(traffic), []));
