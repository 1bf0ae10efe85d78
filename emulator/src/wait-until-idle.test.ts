import assert from 'node:assert/strict';
import { test } from 'node:test';
import { waitUntilIdle } from './wait-until-idle.ts';

test('waitUntilIdle waits for requests in flight and for the requests that they start', async () => {
  let inFlight = 1;
  const order: string[] = [];
  setTimeout(() => {
    inFlight = 0;
    order.push('first ended');
    setImmediate(() => {
      inFlight = 1;
      setTimeout(() => {
        inFlight = 0;
        order.push('second ended');
      }, 2);
    });
  }, 2);
  await waitUntilIdle(() => inFlight);
  order.push('quiet');
  assert.deepEqual(order, ['first ended', 'second ended', 'quiet']);
});

/** Returns a fake clock that advances by 10 ms each time it is read. */
function slowly(): () => number {
  let now = 0;
  return () => (now += 10);
}

test('waitUntilIdle rejects with the request count if no request finishes before the timeout', async () => {
  await assert.rejects(
    waitUntilIdle(() => 3, 200, slowly()),
    /^Error: 3 requests are still in flight after 220 ms$/,
  );
});

test('waitUntilIdle keeps waiting past its timeout while requests keep finishing', async () => {
  let looks = 0;
  // One request finishes on every tenth check of the count. That is every 100 ms, half of the 200 ms timeout.
  await waitUntilIdle(() => Math.max(20 - Math.floor((looks += 1) / 10), 0), 200, slowly());
  assert.ok(looks * 10 > 5 * 200, `${looks} looks`);
});

test('waitUntilIdle rejects after ten times its timeout if every response causes a new request', async () => {
  let looks = 0;
  await assert.rejects(
    waitUntilIdle(() => 1 + ((looks += 1) % 2), 200, slowly()),
    /^Error: [12] requests are still in flight after 2010 ms$/,
  );
});

test('waitUntilIdle does not count time in which the process was stalled toward its timeout', async () => {
  let [looks, now] = [0, 0];
  await waitUntilIdle(
    () => ((looks += 1) < 5 ? 1 : 0),
    1_000,
    () => (now += 10_000),
  );
  assert.ok(looks > 5);
});
