import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../core/clock.ts';
import { silent } from '../core/log.ts';
import { virtualClock } from '../testing/virtual-clock.ts';
import { runPasses } from './loop.ts';

/**
 * Runs the relay loop for 6 s, with a commit notification at each of `commitTimes`. Returns the start time of each
 * relay pass. A pass takes 10 ms.
 */
async function passTimes(commitTimes: readonly number[], result: false | undefined): Promise<number[]> {
  const clock = virtualClock();
  const [startMs, stop] = [clock.now(), new AbortController()];
  const times: number[] = [];
  const pass = async () => {
    times.push(clock.now() - startMs);
    await sleep(clock, 10);
    return result;
  };
  const tail = {
    watch: async (onCommit: () => void) => commitTimes.forEach((ms) => clock.after(ms, onCommit)),
  };
  const running = runPasses(pass, { clock, log: silent, intervalMs: 5_000, tail }, stop.signal);
  await clock.advance(6_000);
  stop.abort();
  await running;
  return times;
}

test('a commit notification starts a relay pass at once, and a second pass 100 ms later', async () => {
  assert.deepEqual(await passTimes([500], false), [0, 500, 600, 5_610]);
});

test('several commit notifications during a relay pass trigger a single next pass', async () => {
  assert.deepEqual(await passTimes([1, 2, 3], false), [0, 10, 103, 5_113]);
});

test('while relay passes fail, commit notifications start at most one pass per second', async () => {
  assert.deepEqual(await passTimes([20, 30, 40, 1_500], undefined), [0, 1_010, 2_020]);
});
