import assert from 'node:assert/strict';
import { createSign, generateKeyPairSync } from 'node:crypto';
import { test } from 'node:test';
import { OAuth2Client } from 'google-auth-library';
import { tokenVerifier } from './google-token.ts';

const AUDIENCE = 'https://service.example';
const ACCOUNT = 'push@shop.iam.gserviceaccount.com';
const MINUTE_MS = 60_000;
const [firstKey, secondKey] = [1, 2].map(() => generateKeyPairSync('rsa', { modulusLength: 2_048 }));

const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url');

function bearer(claims: object = {}, key = firstKey!) {
  const iat = Math.floor(Date.now() / 1_000);
  const payload = {
    iss: 'accounts.google.com',
    aud: AUDIENCE,
    email: ACCOUNT,
    email_verified: true,
    iat,
    exp: iat + 3_600,
    ...claims,
  };
  const signed = `${encode({ alg: 'RS256', kid: 'k1' })}.${encode(payload)}`;
  return `Bearer ${signed}.${createSign('RSA-SHA256').update(signed).sign(key.privateKey, 'base64url')}`;
}

function setUp(keysMaxAgeMs: number) {
  const state = { elapsedMs: 0, key: firstKey! };
  const verify = tokenVerifier(
    { audiences: [AUDIENCE], serviceAccounts: [ACCOUNT] },
    async () => ({
      certificates: { k1: state.key.publicKey.export({ type: 'spki', format: 'pem' }).toString() },
      maxAgeMs: keysMaxAgeMs,
    }),
    { now: () => Date.now() + state.elapsedMs, monotonic: () => state.elapsedMs },
  );
  const statusOf = async (authorization: string) => {
    const result = await verify(authorization);
    return result.allowed ? 200 : result.status;
  };
  return { state, statusOf };
}

test('verifies the signature of a repeated token once, and still checks its account and expiry', async (t) => {
  const signatureChecks = t.mock.method(OAuth2Client.prototype, 'verifySignedJwtWithCertsAsync');
  const { state, statusOf } = setUp(600 * MINUTE_MS);
  const [token, otherAccount] = [bearer(), bearer({ email: 'other@shop.iam.gserviceaccount.com' })];
  for (let round = 0; round < 3; round += 1)
    assert.deepEqual([await statusOf(token), await statusOf(otherAccount)], [200, 403]);
  assert.equal(signatureChecks.mock.callCount(), 2);
  assert.equal(await statusOf(bearer({}, secondKey)), 401);

  state.elapsedMs = 66 * MINUTE_MS;
  assert.equal(await statusOf(token), 401);
});

test('rejects a token that it has accepted, after Google has replaced the key', async () => {
  const { state, statusOf } = setUp(MINUTE_MS);
  const token = bearer();
  assert.equal(await statusOf(token), 200);
  Object.assign(state, { key: secondKey, elapsedMs: 2 * MINUTE_MS });
  assert.equal(await statusOf(token), 401);
});

test('rejects a token whose header is JSON but not an object', async () => {
  const { statusOf } = setUp(MINUTE_MS);
  assert.equal(await statusOf(`Bearer ${btoa('null')}.${encode({})}.signature`), 401);
});

test('accepts a token that becomes valid within the clock skew, and rejects a later one', async () => {
  const { statusOf } = setUp(MINUTE_MS);
  const statusIn = (seconds: number) => statusOf(bearer({ nbf: Date.now() / 1_000 + seconds }));
  assert.deepEqual([await statusIn(10), await statusIn(1_800)], [200, 401]);
});
