import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silent } from '../core/log.ts';
import { virtualClock } from '../testing/index.ts';
import { retryWaits } from './retry-waits.ts';

test('if more than 10,000 messages are nacked early, only the oldest may run before it is due', async () => {
  const waits = retryWaits({
    clock: virtualClock(),
    log: silent,
    maxWaiting: 0,
    concurrency: 1,
    policy: () => ({ maxAttempts: Infinity, isNackSafe: true }),
    isIsolatedFailure: () => false,
    subscription: () => 's',
    stop: new AbortController().signal,
  });
  const messageOf = (id: number) => ({ id: String(id), data: new Uint8Array() });
  for (let id = 0; id <= 10_000; id += 1)
    await waits.wait(messageOf(id), { pauseMs: 60_000, askedMs: 60_000 }, () => {});
  const runnableIds = [0, 1, 10_000].filter((id) => waits.resume(messageOf(id), () => {}) === undefined);
  assert.deepEqual(runnableIds, [0]);
});
