import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test, type TestContext } from 'node:test';
import { systemClock } from './clock.ts';
import { stackClock } from './stack-clock.ts';

/** A clock whose server responds only when the test tells it to. */
async function setUp(t: TestContext) {
  let requests = 0;
  const server = createServer(() => (requests += 1)).listen(0, '127.0.0.1');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return {
    clock: stackClock(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, systemClock()),
    requests: () => requests,
    nextRequest: async () => {
      const [, response] = (await once(server, 'request')) as [unknown, ServerResponse];
      return (nowMs: number, status = 200) =>
        response.writeHead(status).end(JSON.stringify({ nowMs, frozen: true }));
    },
  };
}

test('callers share the next read, and never a read that started before they asked', async (t) => {
  const { clock, requests, nextRequest } = await setUp(t);
  const early = clock.sync();
  const respondToFirst = await nextRequest();
  const late = Array.from({ length: 100 }, () => clock.sync().then(() => clock.now()));
  const second = nextRequest();
  respondToFirst(1_000);
  await early;
  assert.equal(clock.now(), 1_000);
  (await second)(2_000);
  assert.deepEqual(new Set(await Promise.all(late)), new Set([2_000]));
  assert.equal(requests(), 2);
});

test('a failed read rejects only its own callers', async (t) => {
  const { clock, nextRequest } = await setUp(t);
  const failed = [clock.sync(), clock.sync()].map((read) =>
    assert.rejects(read, { code: 'CLOCK_UNREACHABLE' }),
  );
  const respondToFirst = await nextRequest();
  const [late, second] = [clock.sync(), nextRequest()];
  respondToFirst(1_000, 500);
  await Promise.all(failed);
  (await second)(2_000);
  await late;
  assert.equal(clock.now(), 2_000);
});
