/** Tests `fetchHandler` in a Hono server over real sockets. A local server replaces Google's public key endpoint. */
import assert from 'node:assert/strict';
import { createSign, generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Server } from 'node:net';
import { type TestContext, test } from 'node:test';
import { ack, compose, type Handler } from 'pubsub-guarantees';
import { dedup } from 'pubsub-guarantees/dedup';
import { memoryClaims } from 'pubsub-guarantees/testing';
import { honoServer } from './push-hono.ts';

const audience = 'https://shop.example/push';
const serviceAccount = 'pusher@shop.iam.gserviceaccount.com';
const google = generateKeyPairSync('rsa', { modulusLength: 2_048 });

function sign(claims: object = {}): string {
  const iat = Math.floor(Date.now() / 1_000);
  const valid = { iss: 'accounts.google.com', aud: audience, email: serviceAccount, email_verified: true };
  const signed = [
    { alg: 'RS256', kid: 'k1' },
    { ...valid, iat, exp: iat + 3_600, ...claims },
  ]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return `${signed}.${createSign('RSA-SHA256').update(signed).sign(google.privateKey, 'base64url')}`;
}

async function listen(t: TestContext, server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const envelope = (bytes: number): string =>
  JSON.stringify({
    message: { messageId: '1', data: Buffer.alloc(bytes).toString('base64'), publishTime: new Date() },
    subscription: 'projects/shop/subscriptions/billing',
  });

async function start(t: TestContext, handler: Handler, keysStatus = 200) {
  const keys = JSON.stringify({ k1: google.publicKey.export({ type: 'spki', format: 'pem' }) });
  const keyServer = createServer((_request, response) =>
    response.writeHead(keysStatus, { 'content-type': 'application/json', connection: 'close' }).end(keys),
  );
  const keysUrl = await listen(t, keyServer);
  const url = await listen(t, honoServer(handler, { audience, serviceAccount, keysUrl }));
  return async (token: string, body = envelope(1)): Promise<number> => {
    const headers = { authorization: `Bearer ${token}`, connection: 'close' };
    const response = await fetch(`${url}/push`, { method: 'POST', headers, body });
    await response.text();
    return response.status;
  };
}

test('a failed 10 MB push gets 503, its redelivery is handled and a duplicate is skipped', async (t) => {
  const sizes: number[] = [];
  const handler: Handler = async ({ data }) => {
    if (sizes.push(data.length) === 1) throw new Error('fails the first time');
    return ack();
  };
  const push = await start(t, compose(handler, [dedup(memoryClaims())]));
  for (const status of [503, 204, 204]) assert.equal(await push(sign(), envelope(10_000_000)), status);
  assert.deepEqual(sizes, [10_000_000, 10_000_000]);
  assert.equal(await push(sign(), '{}'), 400);
});

test('only a valid token from the push service account reaches the handler', async (t) => {
  let calls = 0;
  const push = await start(t, async () => ((calls += 1), ack()));
  const otherSignature = sign({ sub: 'other' }).split('.')[2];
  assert.equal(await push(''), 401);
  assert.equal(await push(sign().replace(/[^.]+$/, `${otherSignature}`)), 401);
  assert.equal(await push(sign({ aud: 'https://other.example' })), 401);
  assert.equal(await push(sign({ exp: Math.floor(Date.now() / 1_000) - 301 })), 401);
  assert.equal(await push(sign({ email: 'other@shop.iam.gserviceaccount.com' })), 403);
  assert.equal(calls, 0);
  assert.equal(await push(sign()), 204);
  assert.equal(calls, 1);
});

test('a push gets 503 while the token signing keys are unavailable', async (t) => {
  const push = await start(t, async () => ack(), 404);
  assert.equal(await push(sign()), 503);
});
