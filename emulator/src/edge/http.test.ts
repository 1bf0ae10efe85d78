/** Tests the HTTP conventions of Google's Java REST clients. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { startStack } from '../stack/stack.ts';
import type { Stack } from '../stack/stack-types.ts';
import { MAX_BODY_BYTES } from './http.ts';

let stack: Stack;
before(async () => {
  stack = await startStack();
});
after(() => stack.close());

async function post(url: string, body: Buffer | string, override?: string) {
  const headers = { 'content-encoding': 'gzip', ...(override && { 'x-http-method-override': override }) };
  const response = await fetch(url, { method: 'POST', headers, body });
  return { status: response.status, body: JSON.parse(await response.text()) };
}
const compress = (json: object) => gzipSync(JSON.stringify(json));
const TRUNCATED = compress({}).subarray(0, -4);
const OVERSIZED = gzipSync(Buffer.alloc(MAX_BODY_BYTES + 1, ' '));

for (const port of ['service', 'control']) {
  const urlOf = (service: 'pubsub' | 'firestore' | 'tasks', path: string) => {
    const origin = port === 'control' ? stack.addresses.control : `http://${stack.addresses[service]}`;
    return `${origin}/${service === 'tasks' ? 'v2' : 'v1'}/projects/${port}/${path}`;
  };

  test(`the ${port} port accepts a compressed PATCH that is sent as POST`, async () => {
    const url = urlOf(
      'tasks',
      'locations/us-central1/queues/q?updateMask=retryConfig.maxAttempts&$alt=json;enum-encoding%3Dint',
    );
    const { body } = await post(url, compress({ retryConfig: { maxAttempts: 7 } }), 'PATCH');
    assert.deepEqual([body.retryConfig?.maxAttempts, body.state], [7, 1]);
  });

  test(`the ${port} port reads the query from the body of a GET that is sent as POST`, async () => {
    const url = urlOf('firestore', 'databases/(default)/documents/c/d');
    const value = { stringValue: 'x' };
    await post(url, compress({ fields: { a: value, b: value, c: value } }), 'PATCH');
    const { body } = await post(`${url}?mask.fieldPaths=a`, gzipSync('mask.fieldPaths=b'), 'GET');
    assert.deepEqual(body.fields, { a: value, b: value });
  });

  test(`the ${port} port accepts an empty or plain body that is labeled as gzip`, async () => {
    const url = urlOf('pubsub', 'topics/orders');
    for (const empty of ['', gzipSync('')]) {
      assert.deepEqual((await post(url, '{"labels":{"a":"b"}}', 'PUT')).body.labels, { a: 'b' });
      assert.deepEqual(await post(url, empty, 'DELETE'), { status: 200, body: {} });
    }
  });

  test(`the ${port} port reports damaged gzip data`, async () => {
    const { status, body } = await post(urlOf('pubsub', 'topics/orders:publish'), TRUNCATED);
    assert.equal(status, 400);
    assert.match(body.error.message, /damaged gzip/);
  });

  test(`the ${port} port limits the size of a body after decompression`, async () => {
    const { status, body } = await post(urlOf('pubsub', 'topics/orders:publish'), OVERSIZED);
    assert.equal(status, port === 'control' ? 413 : 400);
    assert.match(JSON.stringify(body), /than 16777216 bytes/);
  });
}

test('/load does not apply its larger limit to a compressed body', async () => {
  assert.deepEqual(await post(`${stack.addresses.control}/load`, OVERSIZED), {
    status: 413,
    body: { error: 'The body is larger than 16777216 bytes. Send it without gzip.' },
  });
});

test('a control route rejects damaged gzip data only if it reads the body', async () => {
  for (const path of ['/load', '/faults', '/clock/advance']) {
    const { status, body } = await post(stack.addresses.control + path, TRUNCATED);
    assert.equal(status, 400, path);
    assert.match(body.error, /damaged gzip/);
  }
  assert.equal((await post(`${stack.addresses.control}/reset`, TRUNCATED)).status, 200);
});
