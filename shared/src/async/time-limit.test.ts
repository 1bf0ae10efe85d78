import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../core/clock.ts';
import { virtualClock } from '../testing/index.ts';
import { createTimeBudget, resultOrTimeout, unlessAborted, withTimeoutSignal } from './time-limit.ts';

test('unlessAborted does not start the work if the signal is already aborted', async () => {
  const over = new AbortController();
  over.abort(new Error('lease lost'));
  let runs = 0;
  const work = async (): Promise<string> => {
    runs += 1;
    return 'done';
  };
  await assert.rejects(unlessAborted(over.signal, work), /lease lost/);
  assert.equal(runs, 0);
});

test("unlessAborted returns the work's result, or rejects when the signal aborts", async () => {
  const over = new AbortController();
  assert.equal(await unlessAborted(over.signal, async () => 'done'), 'done');
  const never = unlessAborted(over.signal, () => new Promise(() => {}));
  over.abort(new Error('lease lost'));
  await assert.rejects(never, /lease lost/);
});

test('calls made through budget() share one timeout, and no call starts after it expires', async () => {
  const clock = virtualClock();
  const within = createTimeBudget(clock, 100, () => new Error('too slow'));
  await clock.until(within(() => sleep(clock, 60)));
  await assert.rejects(clock.until(within(() => sleep(clock, 60))), /too slow/);
  let calls = 0;
  const third = within(async () => {
    calls += 1;
  });
  await assert.rejects(third, /too slow/);
  assert.equal(calls, 0);
});

test('withSignal aborts its signal at the timeout and waits for the work to finish', async () => {
  const clock = virtualClock();
  const work = withTimeoutSignal(clock, 50, new AbortController().signal, async (limited) => {
    await sleep(clock, 200, limited);
    return [limited.aborted, clock.monotonic()];
  });
  assert.deepEqual(await clock.until(work), [true, clock.monotonic()]);
});

test('inTime resolves with undefined after a timeout or an abort', async () => {
  const clock = virtualClock();
  const { signal } = new AbortController();
  const answer = (afterMs: number) => sleep(clock, afterMs).then(() => 'answer');
  assert.equal(await clock.until(resultOrTimeout(clock, 100, signal, answer(50))), 'answer');
  assert.equal(await clock.until(resultOrTimeout(clock, 100, signal, answer(150))), undefined);
  assert.equal(await clock.until(resultOrTimeout(clock, 100, AbortSignal.abort(), answer(50))), undefined);
});
