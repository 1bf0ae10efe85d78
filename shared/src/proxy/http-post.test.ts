import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createTcpServer } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import { virtualClock } from '../testing/index.ts';
import { describeReply } from './describe-reply.ts';
import { httpPost } from './http-post.ts';
import { readProxySettings } from './settings.ts';

const TARGET = '/hooks/path-secret?token=query%2Bsecret';

async function connect(t, server, scheme = 'http', authorize = async () => 'Bearer token') {
  server.on('connection', (socket) => t.after(() => socket.destroy()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const settings = readProxySettings({
    PUSH_URL: `${scheme}://127.0.0.1:${server.address().port}${TARGET}\n`,
  });
  const clock = virtualClock();
  const post = httpPost(settings, clock, () => authorize);
  return { server, clock, settings, call: (body = ['{}']) => post({ headers: {}, body }) };
}
const serve = (t, respond) => connect(t, createServer(respond));

test('calls the configured URL once, and follows no redirect', async (t) => {
  const requests = [];
  const { call, clock } = await serve(t, ({ url, headers }, response) => {
    requests.push([url, headers.authorization]);
    response.writeHead(307, { location: '/sign-in', 'retry-after': '7' }).end();
  });
  assert.deepEqual(await call(), { kind: 'response', status: 307, retryAfter: '7', text: '' });
  assert.deepEqual([requests, clock.pending()], [[[TARGET, undefined]], 0]);
});

test('awaits the final status after a 102', async (t) => {
  const { call } = await serve(t, (_, response) =>
    response.writeProcessing(() => response.writeHead(500).end()),
  );
  assert.equal((await call()).status, 500);
});

test('waits 310 seconds for the status, on a new and on a reused connection', async (t) => {
  const { call, clock, server } = await serve(t);
  for (const [waitMs, kind] of [
    [309_999, 'response'],
    [309_999, 'response'],
    [310_000, 'timeout'],
    [310_000, 'timeout'],
  ]) {
    const reply = call();
    const [, response] = await once(server, 'request');
    await clock.advance(waitMs);
    response.end();
    assert.equal((await reply).kind, kind);
  }
});

test('sends a large body to an endpoint that responds before it reads', async (t) => {
  const { promise: body, resolve } = Promise.withResolvers();
  const { call } = await serve(t, (request, response) => {
    resolve(buffer(request));
    response.writeHead(204).end();
  });
  assert.equal((await call(Array(200).fill('x'.repeat(65_536)))).status, 204);
  assert.equal((await body).length, 200 * 65_536);
});

test('hangs up on a flood of a body, and keeps its status', async (t) => {
  const { call } = await serve(t, (_, response) => void response.write(Buffer.alloc(50_000_000)));
  const { status, text } = await call();
  assert.ok(status === 200 && text.length <= 131_072);
});

test('hangs up on an unfinished body after five seconds, and keeps its status', async (t) => {
  const { call, clock } = await serve(t, (_, response) => void response.write('.'));
  const { promise: hasStatus, resolve } = Promise.withResolvers();
  subscribe('http.client.response.finish', resolve);
  t.after(() => unsubscribe('http.client.response.finish', resolve));
  const reply = call();
  await hasStatus;
  await clock.advance(5_000);
  assert.equal((await reply).status, 200);
});

test('keeps the status of a body that breaks off', async (t) => {
  const { call } = await serve(t, (_, response) => void response.write('.', () => response.destroy()));
  assert.equal((await call()).status, 200);
});

test('reports a refused, closed or garbled connection as unreachable', async (t) => {
  const upgrade = 'HTTP/1.1 101 Switching\r\nconnection: upgrade\r\nupgrade: h2c\r\n\r\n';
  for (const bytes of ['', 'not HTTP', upgrade]) {
    const { call, server } = await connect(
      t,
      createTcpServer((socket) => socket.resume().end(bytes)),
    );
    assert.equal((await call()).kind, 'unreachable');
    server.close();
    assert.deepEqual(await call(), { kind: 'unreachable', reason: 'ECONNREFUSED' });
  }
});

test('reports a handshake that hangs as unreachable after ten seconds', async (t) => {
  const { call, clock, server } = await connect(t, createTcpServer(), 'https');
  const reply = call();
  await once(server, 'connection');
  await clock.advance(10_000);
  assert.deepEqual(await reply, { kind: 'unreachable', reason: 'ETIMEDOUT' });
});

test('makes no call without a token, and does not quote the error', async (t) => {
  for (const authorize of [() => Promise.reject(new Error(TARGET)), () => new Promise(() => {})]) {
    const { call, clock } = await connect(
      t,
      createTcpServer(() => assert.fail()),
      'https',
      authorize,
    );
    assert.deepEqual(await clock.until(call()), {
      kind: 'unreachable',
      reason: 'the metadata server returned no ID token',
    });
  }
});

test('TOKEN_AUDIENCE replaces the audiences of the URL', () => {
  const audiencesOf = (path, TOKEN_AUDIENCE) =>
    readProxySettings({ PUSH_URL: `https://a.example${path}`, TOKEN_AUDIENCE }).audiences;
  assert.deepEqual(
    [audiencesOf('/b'), audiencesOf('/b?c'), audiencesOf('/b?c', 'billing\n'), audiencesOf('/b?c', 'none')],
    [['https://a.example/b'], ['https://a.example/b?c', 'https://a.example/b'], ['billing'], []],
  );
});

async function serveWithTwoAudiences(t, respond) {
  const { settings, clock, server } = await serve(t, respond);
  const post = httpPost({ ...settings, audiences: ['whole', 'bare'] }, clock, (name) => async () => name);
  return { clock, server, call: () => post({ headers: {}, body: ['{}'] }) };
}

test('tries the other audience once after a 401, and then starts with the last that succeeded', async (t) => {
  let [accepted, tokens] = ['', []];
  const { call } = await serveWithTwoAudiences(t, ({ headers: { authorization } }, response) => {
    tokens.push(authorization);
    response.writeHead(accepted === 'forbidden' ? 403 : authorization === accepted ? 204 : 401).end();
  });
  for (const [audience, expected] of [
    ['whole', [204, 'whole']],
    ['neither', [401, 'whole', 'bare']],
    ['forbidden', [403, 'whole']],
    ['bare', [204, 'whole', 'bare']],
    ['bare', [204, 'bare']],
    ['whole', [204, 'bare', 'whole']],
  ]) {
    [accepted, tokens] = [audience, []];
    assert.deepEqual([(await call()).status, ...tokens], expected);
  }
});

test('gives both audiences one timeout', async (t) => {
  const { call, clock, server } = await serveWithTwoAudiences(t);
  const reply = call();
  const [, response] = await once(server, 'request');
  await clock.advance(300_000);
  response.writeHead(401).end();
  await once(server, 'request');
  await clock.advance(10_000);
  assert.deepEqual([await reply, clock.pending()], [{ kind: 'timeout' }, 0]);
});

test("quotes only a local response, without the URL's tokens", async (t) => {
  const { call, settings } = await serve(t, ({ url }, response) =>
    response.writeHead(404).end(`<b>Cannot</b>\n${url} ${decodeURIComponent(url)} ${'x'.repeat(999)}`),
  );
  const reply = await call();
  assert.match(
    describeReply(reply, settings),
    /:\d+ returned 404\. Cannot( \/hooks\/\[masked]\?token=\[masked]){2} x{230}$/,
  );
  assert.match(
    describeReply(reply, { ...settings, isLocal: false }),
    /:\d+ returned 404\. Check .* ingress.*proxy\.$/,
  );
});

test('rejects an unusable URL without quoting it', () => {
  for (const PUSH_URL of ['hunter2', 'http://billing.example/hunter2', 'https://a:hunter2@billing.example'])
    assert.throws(() => readProxySettings({ PUSH_URL }), {
      message: /^The service's url is invalid(?!.*hunter2)/,
    });
});
