import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type Server } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { after, before, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { http } from '@google-cloud/functions-framework';
import { getTestServer } from '@google-cloud/functions-framework/testing';
import { jsonLog } from 'pubsub-guarantees';
import {
  takeBody,
  toRequestListener,
  MAX_BODY_BYTES,
  raiseHeaderLimit,
  interceptRequests,
} from './requests.ts';

type Seen = Readonly<
  { headers: IncomingHttpHeaders; body: Buffer | 'no room' | 'too large' } | { error: unknown }
>;

const seen: Seen[] = [];
let server: Server;

const lines: string[] = [];
const portOf = (listening: Server): number => (listening.address() as AddressInfo).port;

before(async () => {
  const listener = toRequestListener(
    async (request) => {
      if (request.url === '/broken') throw new Error('a bug');
      try {
        seen.push({ headers: request.headers, body: await takeBody(request) });
      } catch (error) {
        seen.push({ error });
      }
      return { status: 204, body: '' };
    },
    jsonLog((line) => lines.push(line)),
  );
  http('raw', listener);
  raiseHeaderLimit();
  server = getTestServer('raw');
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  interceptRequests(portOf(server), listener);
});

after(() => {
  server.close();
  server.closeAllConnections();
});

/** Sends the request over a raw socket, because HTTP clients add their own headers. */
async function send(
  headers: readonly string[],
  body: Uint8Array,
  length = body.length,
): Promise<{ status: string; seen: Seen | undefined }> {
  seen.length = 0;
  const socket = connect(portOf(server), '127.0.0.1');
  const lines = ['POST / HTTP/1.1', 'Host: f', 'Connection: close', `Content-Length: ${length}`, ...headers];
  socket.write(`${lines.join('\r\n')}\r\n\r\n`);
  socket.write(body);
  if (length > body.length) socket.end();
  let answer = '';
  socket.setEncoding('latin1').on('data', (text: string) => (answer += text));
  await once(socket, 'close');
  return { status: answer.split(' ', 2)[1] ?? '', seen: seen[0] };
}

test('takeRequests leaves a server on another port unchanged, even if that server gets the first request', async (t) => {
  const other = createServer((_, response) => response.end('metrics')).listen(0, '127.0.0.1');
  t.after(() => other.close());
  await once(other, 'listening');
  assert.equal(await (await fetch(`http://127.0.0.1:${portOf(other)}/`)).text(), 'metrics');
});

test('bodyOf returns the raw bytes regardless of Content-Type and Content-Encoding', async () => {
  const cases: [string, string[], Uint8Array][] = [
    ['no content type', [], Buffer.from('hello')],
    ['no content type that exists', ['Content-Type: garbage'], Buffer.from('hello')],
    ['JSON that is none', ['Content-Type: application/json'], Buffer.from('hello {')],
    ['JSON that is no object', ['Content-Type: application/json'], Buffer.from('123')],
    ['a CloudEvent that is none', ['Content-Type: application/cloudevents+json'], Buffer.from('{')],
    ['an unknown charset', ['Content-Type: text/plain; charset=foo'], Buffer.from('hello')],
    ['JSON in another charset', ['Content-Type: application/json; charset=utf-16'], Buffer.from('{}')],
    [
      'a form of many fields',
      ['Content-Type: application/x-www-form-urlencoded'],
      Buffer.from('a&'.repeat(2_000)),
    ],
    ['compressed by name only', ['Content-Encoding: gzip'], Buffer.from('hello')],
    ['compressed', ['Content-Encoding: gzip', 'Content-Type: text/plain'], gzipSync('hello')],
    ['binary', ['Content-Type: application/octet-stream'], Buffer.from('00fffe80c328', 'hex')],
    ['nothing', ['Content-Type: application/json'], Buffer.alloc(0)],
  ];
  for (const [name, headers, body] of cases) {
    const { status, seen: got } = await send(headers, body);
    assert.equal(status, '204', name);
    assert.ok(got !== undefined && 'body' in got, name);
    assert.deepEqual(got.body, Buffer.from(body), name);
  }
});

test('the listener receives the request headers unchanged', async () => {
  const { seen: got } = await send(
    ['Content-Type: application/json', 'Content-Encoding: gzip', 'tenant: a'],
    Buffer.from('x'),
  );
  assert.ok(got !== undefined && 'headers' in got);
  assert.equal(got.headers['content-type'], 'application/json');
  assert.equal(got.headers['content-encoding'], 'gzip');
  assert.equal(got.headers['tenant'], 'a');
  const { seen: bare } = await send([], Buffer.from('x'));
  assert.ok(bare !== undefined && 'headers' in bare);
  assert.equal(Object.hasOwn(bare.headers, 'content-type'), false);
});

test('bodyOf returns no partial body if the request ends before its Content-Length', async () => {
  const { seen: got } = await send(['x-goog-pubsub-message-id: 1'], Buffer.from('hel'), 5);
  assert.ok(got === undefined || 'error' in got);
});

test('bodyOf discards a body that exceeds MAX_BODY_BYTES', async () => {
  const { status, seen: got } = await send([], Buffer.alloc(MAX_BODY_BYTES + 1));
  assert.equal(status, '204');
  assert.ok(got !== undefined && 'body' in got);
  assert.equal(got.body, 'too large');
});

test('an error in the listener is logged and returns 500', async () => {
  const response = await fetch(`http://127.0.0.1:${portOf(server)}/broken`);
  assert.deepEqual(
    [response.status, await response.json()],
    [500, { error: 'The function failed. See its log.' }],
  );
  assert.match(lines.join('\n'), /"severity":"ERROR".*a bug/);
});

test('after raiseHeaderLimit, the server accepts 100 Pub/Sub attributes of maximum size as headers', async () => {
  const names = Array.from({ length: 100 }, (_, index) => String(index).padStart(256, 'k'));
  const headers = Object.fromEntries(names.map((name) => [name, 'v'.repeat(1_024)]));
  const { status } = await fetch(`http://127.0.0.1:${portOf(server)}/`, {
    method: 'POST',
    headers,
    body: 'x',
  });
  assert.equal(status, 204);
  const last = seen.at(-1)!;
  assert.ok('headers' in last && names.every((name) => last.headers[name] === headers[name]));
});
