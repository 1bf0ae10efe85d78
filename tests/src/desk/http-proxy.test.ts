import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { test, type TestContext } from 'node:test';
import { inspect } from 'node:util';
import { mapProxyName } from '@grpc/grpc-js/build/src/http_proxy.js';
import { parseDescription } from '#shared/desk/core/description.ts';
import { findGrpcProxy, readThroughProxy } from '#shared/google/http-proxy.ts';
import { openDesk } from '#shared/desk/firestore.ts';

const HOST = 'pubsub.googleapis.com';
const REJECTION = 'HTTP/1.1 403 Forbidden\r\ncontent-length: 18\r\n\r\n{"error":"denied"}';

async function withEnvironment<T>(environment: NodeJS.ProcessEnv, run: () => T | Promise<T>): Promise<T> {
  const original = process.env;
  process.env = environment;
  try {
    return await run();
  } finally {
    process.env = original;
  }
}

async function listen(t: TestContext, server: Server): Promise<string> {
  server.on('connection', (socket) => t.after(() => socket.destroy()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function startProxy(t: TestContext, onTunnel: (socket: Duplex) => void): Promise<string> {
  const proxy = createServer().on('connect', (_, socket) => onTunnel(socket));
  return `http://user:secret@${await listen(t, proxy)}`;
}

const createApi = (status: number, body: object): Server =>
  createServer(({ headers }, response) =>
    response.writeHead(headers.authorization === 'Bearer secret' ? status : 401).end(JSON.stringify(body)),
  );

const read = (address: string, grpc_proxy: string, signal: AbortSignal | null = null): Promise<Response> =>
  withEnvironment({ grpc_proxy }, () =>
    readThroughProxy(`http://${address}`, {
      headers: new Headers({ authorization: 'Bearer secret' }),
      signal,
    }),
  );

test('Desk chooses the same proxy as gRPC', async () => {
  const [grpc_proxy, https_proxy, http_proxy] = ['http://a:1', 'http://b:1', 'http://c:1'];
  const exemptions = ['', '*', 'googleapis.com', '*.googleapis.com', 'a,', `a, ${HOST}`, `a,${HOST}`];
  const environments: NodeJS.ProcessEnv[] = [
    { grpc_proxy, https_proxy, http_proxy },
    { grpc_proxy: '', https_proxy, http_proxy },
    { http_proxy },
    { HTTPS_PROXY: https_proxy },
    { https_proxy: 'socks5://b:1', http_proxy },
    { https_proxy: 'no URL' },
    { https_proxy, no_grpc_proxy: 'a', no_proxy: HOST },
    ...exemptions.map((no_proxy) => ({ https_proxy, no_proxy })),
  ];
  for (const environment of environments) {
    const { target } = await withEnvironment(environment, () => mapProxyName({ path: HOST }, {}));
    assert.equal(findGrpcProxy(HOST, environment)?.host ?? HOST, target.path, inspect(environment));
  }
});

test("a read returns Google's result or error through the proxy", async (t) => {
  for (const [status, body] of [
    [200, { name: 'a' }],
    [403, { error: { code: 403 } }],
  ] as const) {
    const proxy = await startProxy(t, (socket) => {
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      createApi(status, body).emit('connection', socket);
    });
    const response = await read(await listen(t, createApi(500, {})), proxy);
    assert.deepEqual([response.status, await response.json()], [status, body]);
  }
});

test('a read is sent directly if the proxy rejects it or disconnects', async (t) => {
  const address = await listen(t, createApi(200, {}));
  for (const reply of [REJECTION, ''])
    assert.equal((await read(address, await startProxy(t, (socket) => socket.end(reply)))).status, 200);
});

test("a read is sent directly if the proxy's response is not Google's", async (t) => {
  const address = await listen(t, createApi(200, { name: 'a' }));
  for (const [status, body] of [
    [200, '<p>Blocked</p>'],
    [200, ''],
    [403, '{"error":{}}'],
    [404, '{"error":null}'],
  ] as const) {
    const proxy = await startProxy(t, (socket) => {
      socket.write('HTTP/1.1 200 OK\r\n\r\n');
      createServer((_, response) => response.writeHead(status).end(body)).emit('connection', socket);
    });
    assert.deepEqual(await (await read(address, proxy)).json(), { name: 'a' });
  }
});

test('a read that times out at the proxy advises no_proxy and reveals no secret', async (t) => {
  const timeout = new AbortController();
  const proxy = await startProxy(t, () => timeout.abort());
  const error = await read(await listen(t, createApi(200, {})), proxy, timeout.signal).catch(
    (thrown: unknown) => thrown,
  );
  assert.match(String(error), /no_proxy/);
  assert.doesNotMatch(inspect(error, { depth: null }), /secret/);
});

test("openDesk reads through the process's proxy", async (t) => {
  // Closes the direct route to Google.
  t.mock.method(globalThis, 'fetch', () => Promise.reject(new Error('no route')));
  const metadataServer = createServer((_, response) =>
    response.setHeader('metadata-flavor', 'Google').end('{"access_token":"a","expires_in":3600}'),
  );
  const environment = {
    https_proxy: await startProxy(t, (socket) => socket.end(REJECTION)),
    no_proxy: '127.0.0.1',
    GCE_METADATA_HOST: await listen(t, metadataServer),
    METADATA_SERVER_DETECTION: 'assume-present',
  };
  await withEnvironment(environment, async () => {
    const desk = openDesk(parseDescription('{"version":1,"project":"demo-project","functions":[]}'));
    t.after(() => desk.close());
    await assert.rejects(
      desk.cloud.read('policy', 'projects/demo-project'),
      /through the proxy .*HTTP 403.* or directly \(no route\)/,
    );
  });
});
