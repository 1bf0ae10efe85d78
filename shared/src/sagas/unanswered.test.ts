import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Duration } from '../core/duration.ts';
import { driver, sent } from '../fixtures/saga-driver.ts';
import { defineSaga } from './definition.ts';
import { isParked, problemsOf } from './instance.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

type Options = Readonly<{ replyTimeout?: Duration; maxAttempts?: number }>;

const saga = defineSaga('order', { version: 1 });
const step = { topic: 'steps', do: () => 1 };
const SAGAS = {
  compensable: (options: Options) => saga.compensable('step', { ...step, undo: () => 1, ...options }),
  pivot: (options: Options) => saga.pivot('step', { ...step, ...options }),
  retriable: (options: Options) => saga.retriable('step', { ...step, ...options }),
};

function start(kind: keyof typeof SAGAS, options: Options = {}) {
  const play = driver(SAGAS[kind](options));
  play.start();
  const tickUntil = (isReached: () => boolean): number => {
    while (!isReached()) {
      assert.ok(play.now() < 1_000 * HOUR_MS, 'the saga must reach the expected state');
      play.tick();
    }
    return play.now();
  };
  return {
    ...play,
    untilParked: () => tickUntil(() => isParked(play.instance())),
    untilAborted: () => tickUntil(() => play.instance().reason === 'step: TIMED_OUT'),
  };
}

for (const kind of ['compensable', 'pivot', 'retriable'] as const) {
  test(`S21: an unanswered ${kind} step is parked after about an hour, and continues after its reply`, () => {
    for (const replyTimeout of ['1m', '5m', '10m', '30m'] as const) {
      const play = start(kind, { replyTimeout });
      const minutes = play.untilParked() / MINUTE_MS;
      assert.ok(minutes >= 60 && minutes <= 70, `${replyTimeout} parked the step after ${minutes} minutes`);
      assert.deepEqual(problemsOf(play.instance()), ['step: UNANSWERED']);
      play.reply('step', 'done');
      assert.equal(play.instance().state, 'completed');
      assert.equal(play.instance().steps['step']?.problem, undefined);
    }
  });
}

test('S21: by default, a step is resent for over 12 hours, whatever its timeout', () => {
  for (const replyTimeout of ['1ms', '1s', '1m', '15m', '1h', '6h'] as const) {
    const hours = start('compensable', { replyTimeout }).untilAborted() / HOUR_MS;
    assert.ok(hours > 12 && hours <= 18, `${replyTimeout} aborted the saga after ${hours} hours`);
  }
});

test('a step with a timeout of days is sent three times by default', () => {
  assert.equal(start('pivot', { replyTimeout: '2d' }).untilAborted(), 6 * 24 * HOUR_MS);
});

test('S21: a step that is parked as unanswered keeps its attempt limit', () => {
  const play = start('pivot');
  play.untilParked();
  assert.equal(play.untilAborted(), 975 * MINUTE_MS);
});

test('a short timeout does not park a step with an attempt limit before an hour has passed', () => {
  assert.ok(start('compensable', { replyTimeout: '100ms' }).untilParked() >= HOUR_MS);
});

test('a step that waits days for an approval is not parked', () => {
  const play = start('pivot', { replyTimeout: '1d', maxAttempts: 20 });
  for (let attempt = 2; attempt <= 20; attempt += 1) {
    assert.deepEqual(sent(play.tick()), [`do step #${attempt}`]);
    assert.equal(isParked(play.instance()), false);
  }
});

test('a retriable step with a long timeout is parked after ten commands', () => {
  assert.equal(start('retriable', { replyTimeout: '1d' }).untilParked(), 10 * 24 * HOUR_MS);
});
