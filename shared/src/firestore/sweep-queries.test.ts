import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '../core/clock.ts';
import { virtualClock } from '../testing/index.ts';
import { boundedCalls } from './calls.ts';
import { limitSweepQueries } from './sweep-queries.ts';

/** `send` runs each query as a different subscriber of one client. */
function setUp() {
  const [clock, client] = [virtualClock(), {}];
  const send = async (count: number, query: () => Promise<unknown>) => {
    const startMs = clock.now();
    const queries = Array.from({ length: count }, () =>
      limitSweepQueries(client, boundedCalls({ clock }))('query', query),
    );
    const results = await clock.until(Promise.allSettled(queries));
    return {
      failed: results.filter(({ status }) => status === 'rejected').length,
      ms: clock.now() - startMs,
    };
  };
  return { clock, send, slowQuery: () => sleep(clock, 100, new AbortController().signal) };
}

test('a client runs 32 sweep queries at a time', async () => {
  const { send, slowQuery } = setUp();
  assert.deepEqual(await send(32, slowQuery), { failed: 0, ms: 100 });
  assert.deepEqual(await send(65, slowQuery), { failed: 0, ms: 300 });
});

test('no query fails because it waited for the others', async () => {
  const { clock, send } = setUp();
  assert.deepEqual(await send(800, () => sleep(clock, 900)), { failed: 0, ms: 10_900 });
});

test('an outage leaves no backlog of sweep queries, and loses no slot', async () => {
  const { clock, send, slowQuery } = setUp();
  assert.deepEqual(await send(800, () => new Promise(() => {})), { failed: 800, ms: 20_000 });
  await clock.advance(10_000);
  assert.deepEqual(await send(32, slowQuery), { failed: 0, ms: 100 });
});
