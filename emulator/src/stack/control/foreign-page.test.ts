/** Tests that a web page that is open on this machine cannot use any of the stack's ports. */
import assert from 'node:assert/strict';
import { type IncomingHttpHeaders, request } from 'node:http';
import { connect } from 'node:net';
import { after, before, test } from 'node:test';
import { startToolkit, type Toolkit } from '../toolkit/toolkit.ts';

let toolkit: Toolkit;
before(async () => {
  toolkit = await startToolkit();
});
after(() => toolkit?.close());

type Answer = Readonly<{ status: number; headers: IncomingHttpHeaders; body: string }>;

/** Sends a request with exactly these headers, some of which `fetch` does not allow. */
function send(url: string, method: string, headers: Record<string, string>, body = ''): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const sent = request(url, { method, headers, agent: false }, (response) => {
      let text = '';
      response.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
      response.on('end', () =>
        resolve({ status: response.statusCode ?? 0, headers: response.headers, body: text }),
      );
    });
    sent.on('error', reject).end(body);
  });
}

/** Returns the requests that a malicious page might send to each of the stack's HTTP servers. */
function requests(): readonly (readonly [url: string, method: string, body: string])[] {
  const { control, functions, republisher, project, pubsub, firestore, tasks } = toolkit.addresses;
  const queue = `${control}/v2/projects/${project}/locations/us-central1/queues/delay-queue/tasks`;
  const push = JSON.stringify({ message: { data: 'AA==', messageId: '1' }, subscription: 'x' });
  return [
    [`${control}/state`, 'GET', ''],
    [`${control}/save`, 'GET', ''],
    [`${control}/healthz`, 'GET', ''],
    [`${control}/oidc/jwks`, 'GET', ''],
    [`${control}/log`, 'GET', ''],
    [`${control}/nothing`, 'GET', ''],
    [`${control}/reset`, 'POST', ''],
    [`${control}/load`, 'POST', '{}'],
    [`${control}/clock`, 'GET', ''],
    [`${control}/clock/advance`, 'POST', '{"by":"1s"}'],
    [`${control}/faults`, 'POST', '{"rules":[]}'],
    [`${control}/v1/projects/${project}/topics/dedup-in:publish`, 'POST', '{"messages":[{"data":"AA=="}]}'],
    [`${control}/v1/projects/${project}/subscriptions/dedup-out-sub:pull`, 'POST', '{"maxMessages":1}'],
    ...[pubsub, firestore, tasks].map((address) => [`http://${address}/reset`, 'POST', ''] as const),
    [queue, 'GET', ''],
    [queue, 'POST', `{"task":{"httpRequest":{"url":"${control}/reset"}}}`],
    ...Object.values(functions).flatMap((url) => [
      [`${url}/`, 'POST', push] as const,
      [`${url}/sweep`, 'POST', ''] as const,
      [`${url}/wake`, 'POST', '{}'] as const,
    ]),
    [`${republisher}/`, 'GET', ''],
    [`${republisher}/republish`, 'POST', push],
  ];
}

const portOf = (url: string): string => new URL(url).port;

const FOREIGN: Readonly<Record<string, (port: string) => Record<string, string>>> = {
  'the origin of another site': () => ({ origin: 'https://evil.example' }),
  'the origin of another server on this machine': () => ({ origin: 'http://localhost:3000' }),
  'an opaque origin': () => ({ origin: 'null' }),
  'a foreign Host header (DNS rebinding)': (port) => ({ host: `evil.example:${port}` }),
  'a foreign Host header that starts with "localhost."': (port) => ({
    host: `localhost.evil.example:${port}`,
  }),
  'a Host header with the IP address of another machine': (port) => ({ host: `192.168.1.4:${port}` }),
  'a same-origin request to a foreign host (DNS rebinding)': (port) => ({
    host: `evil.example:${port}`,
    origin: `http://evil.example:${port}`,
    'sec-fetch-site': 'same-origin',
  }),
  'a cross-site request without an Origin header': () => ({ 'sec-fetch-site': 'cross-site' }),
  'a same-site request without an Origin header': () => ({ 'sec-fetch-site': 'same-site' }),
};

for (const [what, headersOf] of Object.entries(FOREIGN)) {
  test(`every HTTP port of the stack rejects a cross-site request with 403: ${what}`, async () => {
    for (const [url, method, body] of requests()) {
      const headers = { 'content-type': 'text/plain', ...headersOf(portOf(url)) };
      const answer = await send(url, method, headers, body);
      assert.equal(answer.status, 403, `${method} ${url}: ${answer.status} ${answer.body}`);
      assert.match(answer.body, /^\{"error":"The header (Host|Origin|Sec-Fetch-Site) is .*Expected: /);
      assert.equal(answer.headers['access-control-allow-origin'], undefined);
    }
  });
}

test('every port returns 403 for a CORS preflight from another site', async () => {
  for (const [url] of requests()) {
    const headers = { origin: 'https://evil.example', 'access-control-request-method': 'POST' };
    assert.equal((await send(url, 'OPTIONS', headers)).status, 403);
  }
});

test('requests from programs and from the address bar are accepted for every loopback host name', async () => {
  const port = portOf(toolkit.addresses.control);
  for (const host of [
    `127.0.0.1:${port}`,
    `localhost:${port}`,
    `LOCALHOST:${port}`,
    `[::1]:${port}`,
    '127.0.0.1',
  ]) {
    for (const headers of [{}, { 'sec-fetch-site': 'none' }, { origin: `http://${host}` }]) {
      const answer = await send(`${toolkit.addresses.control}/clock`, 'GET', { ...headers, host });
      assert.equal(answer.status, 200, `${host} ${JSON.stringify(headers)}`);
    }
  }
  for (const url of Object.values(toolkit.addresses.functions)) {
    assert.notEqual((await send(`${url}/`, 'GET', {})).status, 403);
  }
});

test('a request with a foreign Host gets 403 before its body has arrived', async () => {
  const { port } = new URL(toolkit.addresses.control);
  const socket = connect(Number(port), '127.0.0.1');
  const answer = new Promise<string>((resolve) => socket.once('data', (data) => resolve(String(data))));
  socket.write('POST /load HTTP/1.1\r\nHost: evil.example\r\nContent-Length: 1000000\r\n\r\n{');
  assert.match(await answer, /^HTTP\/1\.1 403 /);
  socket.destroy();
});
