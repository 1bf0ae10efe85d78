/** Tests the request body limits of `fetchHandler`. The tests of the Hono recipe cover signed tokens and real sockets. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { silent } from '../core/log.ts';
import { ack } from '../core/outcome.ts';
import { virtualClock } from '../testing/index.ts';
import { fetchHandler } from './fetch.ts';

const BODY = JSON.stringify({ message: { messageId: '1' }, subscription: 'projects/p/subscriptions/s' });
const clock = virtualClock();
const push = fetchHandler(async () => ack(), {
  consumer: 'c',
  handlerTimeout: '1s',
  maxBodyBytes: BODY.length,
  clock,
  log: silent,
});
const post = (body: string | ReadableStream, headers = {}): Request =>
  new Request('http://127.0.0.1/', { method: 'POST', body, headers, duplex: 'half' });

test('fetchHandler accepts a body of exactly maxBodyBytes and returns 413 for one more byte', async () => {
  assert.equal((await push(post(BODY))).status, 204);
  assert.equal((await push(post(`${BODY} `))).status, 413);
});

test('fetchHandler returns 413 without reading the body if content-length exceeds the limit', async () => {
  const request = post(BODY, { 'content-length': '1000' });
  assert.equal((await push(request)).status, 413);
  assert.equal(request.bodyUsed, false);
});

test('fetchHandler stops reading a body without content-length when it exceeds the limit', async () => {
  let chunks = 0;
  const body = new ReadableStream({
    pull: (stream) => ((chunks += 1) > 1_000 ? stream.close() : stream.enqueue(new Uint8Array(50))),
  });
  assert.equal((await push(post(body))).status, 413);
  assert.ok(chunks < 10, `${chunks} chunks were read`);
});

test('fetchHandler returns 408 for a stalled body and 400 for a body stream that fails', async () => {
  const stalled = push(post(new ReadableStream()));
  await setImmediate();
  await clock.advance(60_000);
  assert.equal((await stalled).status, 408);
  const broken = new ReadableStream({ pull: (stream) => stream.error(new Error('reset')) });
  assert.equal((await push(post(broken))).status, 400);
});

test('fetchHandler explains the mistake if the body was already read or the argument is not a Request', async () => {
  const request = post(BODY);
  await request.text();
  assert.match(await (await push(request)).text(), /already read/);
  await assert.rejects(push({ raw: request } as never), { code: 'INVALID_OPTION', message: /c\.req\.raw/ });
});

test('fetchHandler with the token option returns 401 for a request without an Authorization header', async () => {
  const token = {
    audience: 'https://shop.example',
    serviceAccount: 'push@shop.example',
    keysUrl: 'data:,{}',
  };
  const protectedPush = fetchHandler(async () => ack(), {
    consumer: 'c',
    handlerTimeout: '1s',
    log: silent,
    token,
  });
  assert.equal((await protectedPush(post(BODY))).status, 401);
});
