/** A deployed saga whose step fails for hours. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Duration } from '#shared/core/duration.ts';
import { PermanentError } from '#shared/core/errors.ts';
import { retry } from '#shared/core/outcome.ts';
import { defineSaga } from '#shared/sagas/definition.ts';
import { refused } from '#shared/sagas/participant.ts';
import { deploySaga } from './deployed-saga.ts';

const HOUR = 60;

type Options = Readonly<{
  route?: 'do' | 'call' | 'pushed call';
  deadline?: Duration;
  step?: Readonly<{ maxAttempts?: number; replyTimeout?: Duration }>;
}>;

/** The saga's first step runs `fail` until the test calls `recover`. */
function startOrder(fail: () => unknown, { route = 'do', deadline, step }: Options = {}) {
  const saga = defineSaga<string>('order', { version: 1, ...(deadline && { deadline }) })
    .compensable('reserve', { topic: 'steps', do: (id) => id, undo: (id) => id, ...step })
    .pivot('charge', { topic: 'steps', do: (id) => id });
  const counts = { failures: 0, successes: 0 };
  let isDown = true;
  const work = (): unknown => {
    counts[isDown ? 'failures' : 'successes'] += 1;
    return isDown ? fail() : undefined;
  };
  const reserve = route === 'do' ? { do: work, undo() {} } : { call: work, refund() {} };
  const order = deploySaga(saga, { reserve, charge: { do() {} } }, route === 'pushed call');
  return { ...order, counts, recover: (): void => void (isDown = false) };
}

const throwing = (fields: object) => () => Promise.reject(Object.assign(new Error('down'), fields));
const FAILURES = {
  'a plain error': throwing({}),
  'status 429': throwing({ status: 429 }),
  'status 503': throwing({ status: 503 }),
  'a refused connection': throwing({ code: 'ECONNREFUSED' }),
};
const plainError = FAILURES['a plain error'];

for (const route of ['do', 'call', 'pushed call'] as const) {
  for (const [failure, fail] of Object.entries({
    throws: plainError,
    hangs: () => new Promise(() => {}),
    'asks for a retry in five seconds': () => retry(new Error('busy'), '5s'),
  })) {
    test(`S21: a saga outlasts 11 hours in which its ${route} ${failure}`, async () => {
      const order = startOrder(fail, { route });
      assert.equal(await order.runUntil(11 * HOUR), 'running');
      order.recover();
      assert.equal(await order.runUntil(11 * HOUR + 11), 'completed');
      const parkedAt = order.events.get('saga_parked') ?? Infinity;
      assert.ok(parkedAt >= HOUR && parkedAt <= 80, `the saga was parked in minute ${parkedAt}`);
      await order.pass(HOUR);
      assert.ok(order.counts.failures < 200, `the step failed ${order.counts.failures} times`);
      assert.deepEqual([order.counts.successes, order.deadLetters, order.backlog()], [1, [], 0]);
    });
  }
}

test('a pushed step backs off like a pulled step', async () => {
  for (const route of ['call', 'pushed call'] as const) {
    const order = startOrder(plainError, { route });
    await order.runUntil(HOUR);
    assert.ok(order.counts.failures < 35, `the ${route} ran ${order.counts.failures} times in an hour`);
  }
});

test('a step with a long replyTimeout resumes within ten minutes of a recovery', async () => {
  const order = startOrder(plainError, { step: { replyTimeout: '6h' } });
  await order.runUntil(11 * HOUR);
  order.recover();
  assert.equal(await order.runUntil(11 * HOUR + 11), 'completed');
});

test('a pushed step with a long replyTimeout is reported as stalled after about an hour', async () => {
  const order = startOrder(plainError, { route: 'pushed call', step: { replyTimeout: '6h' } });
  await order.runUntil(80);
  assert.ok(order.events.has('work_stalled'));
});

test('maxAttempts ends a saga at the same time and after the same runs, whatever the error', async () => {
  const results = new Set<string>();
  for (const fail of Object.values(FAILURES)) {
    const order = startOrder(fail, { step: { maxAttempts: 3 } });
    assert.equal(await order.runUntil(9), 'compensated');
    results.add(`${order.minutes()} ${order.counts.failures}`);
  }
  assert.equal(results.size, 1);
});

test('a step with three attempts outlasts an outage of six minutes', async () => {
  const order = startOrder(plainError, { step: { maxAttempts: 3 } });
  await order.runUntil(6);
  order.recover();
  assert.equal(await order.runUntil(9), 'completed');
});

test('a slow step with its own limit is not parked', async () => {
  const order = startOrder(plainError, { step: { replyTimeout: '30m', maxAttempts: 48 } });
  await order.runUntil(3 * HOUR);
  assert.equal(order.events.has('saga_parked'), false);
});

test('the first command does not run its step after the saga is compensated', async () => {
  const order = startOrder(plainError, { step: { maxAttempts: 3 } });
  await order.runUntil(9);
  order.recover();
  await order.pass(HOUR);
  assert.deepEqual([order.counts.successes, order.deadLetters, order.backlog()], [0, [], 0]);
});

for (const [cause, fail, options, minute] of [
  ['refused', () => refused('DECLINED'), {}, 1],
  ['its deadline', plainError, { deadline: '30m' }, 31],
  ['15 attempts', plainError, { step: { maxAttempts: 15 } }, 126],
  ['the default attempts', plainError, {}, 976],
] as const) {
  test(`a failing step compensates its saga in minute ${minute} after ${cause}`, async () => {
    const order = startOrder(fail, options);
    assert.deepEqual([await order.runUntil(18 * HOUR), order.minutes()], ['compensated', minute]);
    assert.ok(order.counts.failures < 250, `the step ran ${order.counts.failures} times`);
  });
}

const declined = () => Promise.reject(new PermanentError('DECLINED', 'The card was declined.'));

test('S23: a PermanentError in a transaction leaves one dead letter, and compensates within minutes', async () => {
  const order = startOrder(declined);
  assert.deepEqual([await order.runUntil(2), order.deadLetters.length], ['compensated', 1]);
});

test('S23: a PermanentError in a call leaves one dead letter, and parks the saga until the call is fixed', async () => {
  const order = startOrder(declined, { route: 'call' });
  assert.deepEqual([await order.runUntil(3 * HOUR), order.deadLetters.length], ['running', 1]);
  assert.ok(order.events.has('saga_parked'));
  order.recover();
  assert.equal(await order.runUntil(3 * HOUR + 11), 'completed');
});
