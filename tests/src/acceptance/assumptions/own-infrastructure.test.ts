/** A local acceptance run cannot decide these checks, so this file gives them the results that Google might. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import type { Clients } from '../clients.ts';
import { ASSUMPTIONS, checkAssumption } from './index.ts';

const path = '/endpoint?tenant=a&from=proxy';
const LOCAL = { stack: {}, google: { isCloud: false, call: async () => ({}) } };

/** Resolves to the report's result and details, if the endpoint has written `record`. */
async function judge(
  title: RegExp,
  record: object,
  change: object = {},
  url = `http://127.0.0.1${path}`,
): Promise<string> {
  const clients: object = {
    config: { services: { worker: { memory: '512Mi' } } },
    google: { ...LOCAL.google, isCloud: true },
    firestore: { doc: () => ({ get: async () => ({ data: () => record }) }) },
    second: {
      config: { serviceAccount: 'own', services: { 'refunds-in': { url } } },
      pubsub: { topic: () => ({ publishMessage: async () => '1' }) },
    },
    ...change,
  };
  const assumption = ASSUMPTIONS.find((each) => title.test(each.title)) ?? assert.fail();
  const { status, details } = await checkAssumption(assumption, clients as Clients);
  return `${status}: ${details}`;
}

test("the proxy check passes only if a private endpoint got the account's token for its URL", async (t) => {
  let status = 403;
  const server = createServer((_, response) => response.writeHead(status, { connection: 'close' }).end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(async () => once(server.close(), 'close'));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`;
  const judgeCall = async (change: object) =>
    judge(/proxy/, { path, audience: url, account: 'own', ...change }, {}, url);
  assert.match(await judgeCall({}), /^passed: .* with its query/);
  assert.match(await judgeCall({ audience: url.split('?')[0] }), /^passed: .* without its query/);
  assert.match(await judgeCall({ audience: url.split('&')[0] }), /^FAILED: The token's audience/);
  assert.match(await judgeCall({ account: 'other' }), /^FAILED: The token's account/);
  assert.match(await judgeCall({ path: '/endpoint' }), /^FAILED: The proxy called/);
  status = 204;
  assert.match(await judgeCall({}), /^FAILED: A request without a token got status 204/);
});

test('the republisher check fails if the message was not delayed', async () => {
  assert.match(await judge(/republisher/, {}), /^FAILED: A message with a delay of 30 s arrived after/);
});

test('the subscription check fails if the second file was not deployed', async () => {
  assert.match(await judge(/existing sub/, {}, { second: undefined }), /^FAILED: The second file/);
});

test("the heap check reports the service's limit, and fails without a limit", async () => {
  assert.match(await judge(/heap/, { heapLimitBytes: 409 * 2 ** 20 }), /^passed: .* 409 MiB .* 512Mi/);
  assert.match(await judge(/heap/, {}), /^FAILED/);
});

test('a local run reports the token, the subscription and the heap limit as not checked', async () => {
  for (const title of [/proxy/, /existing sub/, /heap/])
    assert.match(await judge(title, { path, heapLimitBytes: 1 }, LOCAL), /^not checked/);
});
