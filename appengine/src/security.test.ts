import assert from 'node:assert/strict';
import { createHmac, createSign, generateKeyPairSync } from 'node:crypto';
import { after, test } from 'node:test';
import { compose, ack, type Context, silent } from 'pubsub-guarantees';
import { deadLettering } from 'pubsub-guarantees/dead-letters';
import { delay, republish } from 'pubsub-guarantees/delay';
import { memoryPublisher, virtualClock } from 'pubsub-guarantees/testing';
import type { TaskQueue } from 'pubsub-guarantees/tasks';
import { authentication } from './auth.ts';
import { readConfig } from './config.ts';
import type { KeyReader } from 'pubsub-guarantees/internal/google-token';
import { startServer } from './server.ts';

const AUDIENCE = 'https://republisher.example';
const ACCOUNT = 'caller@p-1.iam.gserviceaccount.com';
const COMMON = {
  GOOGLE_CLOUD_PROJECT: 'p-1',
  ALLOWED_TOPICS: 'out',
  DEAD_LETTER_TOPIC: 'dead-letters',
  DELAY_QUEUE: 'delay-queue',
  TASKS_LOCATION: 'us-central1',
};
/** A Cloud Run environment in which GAE_ENV was copied from App Engine. */
const CLOUD_RUN = {
  ...COMMON,
  K_SERVICE: 'republisher',
  GAE_ENV: 'standard',
  OIDC_AUDIENCE: AUDIENCE,
  OIDC_SERVICE_ACCOUNT: ACCOUNT,
};
const APP_ENGINE = { ...COMMON, GAE_ENV: 'standard' };

const pair = () => generateKeyPairSync('rsa', { modulusLength: 2_048 });
const [google, stranger, next] = [pair(), pair(), pair()];
const pem = ({ publicKey }: typeof google) => publicKey.export({ type: 'spki', format: 'pem' }).toString();
const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');
const now = Math.floor(Date.now() / 1_000);

function unsigned(change: object, header: object): string {
  const claims = { iss: 'https://accounts.google.com', aud: AUDIENCE, email: ACCOUNT, email_verified: true };
  const payload = { ...claims, sub: '1', iat: now - 10, exp: now + 3_000, ...change };
  return `${encode({ alg: 'RS256', kid: 'k1', typ: 'JWT', ...header })}.${encode(payload)}`;
}
function token(change: object = {}, header: object = {}, key = google): string {
  const text = unsigned(change, header);
  return `${text}.${createSign('RSA-SHA256').update(text).sign(key.privateKey, 'base64url')}`;
}
const bearer = (value: string) => ({ Authorization: `Bearer ${value}` });
const hmac = (text: string): string =>
  `${text}.${createHmac('sha256', pem(google)).update(text).digest('base64url')}`;

const HOUR_MS = 3_600_000;

const closing: (() => Promise<void>)[] = [];
after(() => Promise.all(closing.map((close) => close())));

/** Starts a republisher over real HTTP, configured by `environment`, with fake keys, clock, queue and publisher. */
async function republisher(
  environment: Record<string, string>,
  keys: KeyReader = async () => ({ certificates: { k1: pem(google) }, maxAgeMs: HOUR_MS }),
  time: () => number = () => 0,
) {
  const { callers, allowedTopics } = readConfig(environment);
  const clock = virtualClock();
  const publisher = memoryPublisher();
  const bodies: Uint8Array[] = [];
  const queue: TaskQueue = {
    overheadBytes: 0,
    async create({ body }) {
      bodies.push(body);
      return 'created';
    },
  };
  const lines: string[] = [];
  const write = (text: string, fields?: object): void => void lines.push(text + JSON.stringify(fields));
  const log = { info: write, warn: write, error: write };
  const { port, close } = await startServer(
    {
      authenticate: authentication(callers, keys, time),
      republish: republish(
        { publisher, queue, deadLetters: deadLettering(publisher, 'dead-letters') },
        { allowedTopics, clock, log },
      ),
      log,
    },
    { port: 0, host: '127.0.0.1' },
  );
  closing.push(close);
  /** Returns the task body that the delay middleware creates for `topic`. */
  const bodyFor = async (topic: string): Promise<Uint8Array> => {
    const handler = compose(async () => ack(), [delay(queue, { clock, topic })]);
    const context = { consumer: 'c', source: 's', log: silent } as unknown as Context;
    const message = { id: '7', data: Buffer.from('PAYLOAD'), publishTime: new Date(clock.now()) };
    await handler({ ...message, attributes: { delay: '1', secret: 'SECRET' } }, context);
    return bodies.pop()!;
  };
  const body = await bodyFor('projects/p-1/topics/out');
  await clock.advance(60_000);
  const post = async (headers: Record<string, string>, sent = body): Promise<number> => {
    const url = `http://127.0.0.1:${port}/republish`;
    const response = await fetch(url, { method: 'POST', headers, body: new Uint8Array(sent) });
    await response.arrayBuffer();
    return response.status;
  };
  return { post, bodyFor, published: publisher.published, lines };
}

const HEADERS = {
  'X-CloudTasks-QueueName': 'delay-queue',
  'X-CloudTasks-TaskName': 't',
  'X-CloudTasks-TaskRetryCount': '0',
};
const GAE_HEADERS = {
  'X-AppEngine-QueueName': 'delay-queue',
  'X-AppEngine-TaskName': 't',
  'X-AppEngine-Cron': 'true',
  'X-Google-Internal-SkipAdminCheck': 'true',
};

const REFUSED: readonly (readonly [what: string, status: 401 | 403, headers: Record<string, string>])[] = [
  ['a request without credentials', 401, {}],
  ['forged X-CloudTasks-* headers', 401, HEADERS],
  ['forged X-AppEngine-* headers outside App Engine', 401, GAE_HEADERS],
  [
    'both sets of forged headers with a malformed token',
    401,
    { ...HEADERS, ...GAE_HEADERS, ...bearer('a.b.c') },
  ],
  ['Basic authentication', 401, { Authorization: `Basic ${Buffer.from('a:b').toString('base64')}` }],
  ['an Authorization header with two schemes', 401, { Authorization: `Basic x, Bearer ${token()}` }],
  ['a wrong audience', 401, bearer(token({ aud: 'https://other.example' }))],
  ['an audience with a trailing slash', 401, bearer(token({ aud: `${AUDIENCE}/` }))],
  ['an audience in a list', 401, bearer(token({ aud: [AUDIENCE] }))],
  ['a token without an audience', 401, bearer(token({ aud: undefined }))],
  ['a wrong issuer', 401, bearer(token({ iss: 'https://accounts.google.com.example' }))],
  ['an issuer with a trailing slash', 401, bearer(token({ iss: 'https://accounts.google.com/' }))],
  ['an expired token', 401, bearer(token({ iat: now - 7_200, exp: now - 3_600 }))],
  ['a token just past the clock tolerance', 401, bearer(token({ iat: now - 3_000, exp: now - 301 }))],
  ['a token issued in the future', 401, bearer(token({ iat: now + 1_800, exp: now + 3_600 }))],
  ['a token that is not valid yet', 401, bearer(token({ nbf: now + 1_800 }))],
  ['a token with a non-numeric nbf claim', 401, bearer(token({ nbf: 'soon' }))],
  ['a token with an unverified email address', 403, bearer(token({ email_verified: false }))],
  ['a token without an email_verified claim', 403, bearer(token({ email_verified: undefined }))],
  [
    'a token for a different service account',
    403,
    bearer(token({ email: 'other@p-1.iam.gserviceaccount.com' })),
  ],
  ['a token without an email claim', 403, bearer(token({ email: undefined }))],
  ['an unsigned token with alg "none"', 401, bearer(`${unsigned({}, { alg: 'none' })}.`)],
  ['a correctly signed token with alg "none"', 401, bearer(token({}, { alg: 'none' }))],
  ['an HS256 token signed with the public key', 401, bearer(hmac(unsigned({}, { alg: 'HS256' })))],
  ['an HS256 signature on a token that declares RS256', 401, bearer(hmac(unsigned({}, {})))],
  ['an RSA signature on a token that declares ES256', 401, bearer(token({}, { alg: 'ES256' }))],
  ['a token with an empty signature', 401, bearer(`${unsigned({}, {})}.`)],
  ['a token with only two segments', 401, bearer(unsigned({}, {}))],
  ["a token that has Google's key ID but is signed with another key", 401, bearer(token({}, {}, stranger))],
  ['a key ID that Google does not publish', 401, bearer(token({}, { kid: 'k9' }, stranger))],
  ['the key ID "__proto__"', 401, bearer(token({}, { kid: '__proto__' }))],
  ['a token without a key ID', 401, bearer(token({}, { kid: undefined }))],
];

test('security: on Cloud Run, forged or invalid credentials are rejected and nothing is published', async (t) => {
  const { post, published, lines } = await republisher(CLOUD_RUN);
  for (const [what, status, headers] of REFUSED) {
    await t.test(`on Cloud Run, the republisher returns ${status} for a request with ${what}`, async () => {
      assert.equal(await post(headers), status);
      assert.deepEqual(published, []);
    });
  }
  // Valid tokens are accepted, which shows that the rejections above were caused by the credentials.
  assert.equal(await post(bearer(token())), 204);
  assert.equal(await post(bearer(token({ iss: 'accounts.google.com' }))), 204);
  assert.equal(published.length, 2);
  assert.doesNotMatch(lines.join('\n'), /SECRET|PAYLOAD|eyJ|PUBLIC KEY/);
});

test('logs caller_refused for a rejected token, but not for a request without a token', async () => {
  const { post, lines } = await republisher(CLOUD_RUN);
  for (const [what, , headers] of REFUSED) {
    await post(headers);
    const hasProof = headers['Authorization']?.startsWith('Bearer ') === true;
    assert.equal(lines.at(-1)?.includes('"event":"caller_refused"'), hasProof, what);
  }
  const onAppEngine = await republisher(APP_ENGINE);
  await onAppEngine.post(bearer(token()));
  assert.match(onAppEngine.lines.join('\n'), /^Rejected a caller that failed authentication\.\{"status":403/);
});

test("security: on App Engine without OIDC, only the platform's queue header authenticates", async () => {
  const { post, published } = await republisher(APP_ENGINE);
  for (const headers of [{}, HEADERS, bearer(token()), { 'X-AppEngine-QueueName': '' }]) {
    assert.equal(await post(headers), 403, JSON.stringify(headers));
  }
  assert.deepEqual(published, []);
  assert.equal(await post(GAE_HEADERS), 204);
  assert.equal(published.length, 1);
});

test('security: returns 403 for a topic outside ALLOWED_TOPICS, even to an authenticated caller', async () => {
  for (const [environment, proof] of [
    [CLOUD_RUN, bearer(token())],
    [APP_ENGINE, GAE_HEADERS],
  ] as const) {
    const { post, bodyFor, published, lines } = await republisher(environment);
    for (const topic of ['projects/p-1/topics/other', 'projects/p-2/topics/out']) {
      assert.equal(await post(proof, await bodyFor(topic)), 403);
    }
    assert.deepEqual(published, []);
    assert.match(lines.join('\n'), /TOPIC_NOT_ALLOWED/);
    assert.doesNotMatch(lines.join('\n'), /SECRET|PAYLOAD/);
  }
});

test('fetches a rotated Google key when the first token signed with it arrives', async () => {
  let served: Record<string, string> = { k1: pem(google) };
  let reads = 0;
  let time = 0;
  const keys: KeyReader = async () => {
    reads += 1;
    await new Promise((resolve) => setImmediate(resolve));
    return { certificates: served, maxAgeMs: HOUR_MS };
  };
  const { post, published } = await republisher(CLOUD_RUN, keys, () => time);
  assert.equal(await post(bearer(token())), 204);
  served = { k1: pem(google), k2: pem(next) };
  time = 60_000;
  const rotated = () => post(bearer(token({}, { kid: 'k2' }, next)));
  assert.deepEqual(await Promise.all([rotated(), rotated(), rotated()]), [204, 204, 204]);
  assert.equal(reads, 2);
  served = { k2: pem(next) };
  time += HOUR_MS;
  assert.equal(await post(bearer(token())), 401);
  assert.equal(await rotated(), 204);
  assert.equal(published.length, 5);
});

test('tokens with unknown key IDs trigger at most one key fetch per minute', async () => {
  let time = 0;
  let reads = 0;
  const keys: KeyReader = async () => {
    reads += 1;
    return { certificates: { k1: pem(google) }, maxAgeMs: HOUR_MS };
  };
  const authenticate = authentication(readConfig(CLOUD_RUN).callers, keys, () => time);
  const unknown = { authorization: `Bearer ${token({}, { kid: 'k9' }, stranger)}` };
  for (let n = 0; n < 20; n += 1) assert.equal((await authenticate(unknown)).allowed, false);
  assert.equal(reads, 1);
  time = 60_000;
  await authenticate(unknown);
  assert.equal(reads, 2);
});

test('accepts tokens for both the old and the new audience and account during a migration', async () => {
  const { post, published } = await republisher({
    ...CLOUD_RUN,
    OIDC_AUDIENCE: `https://new.example,${AUDIENCE}`,
    OIDC_SERVICE_ACCOUNT: `new@p-1.iam.gserviceaccount.com,${ACCOUNT}`,
  });
  assert.equal(await post(bearer(token())), 204);
  const renewed = { aud: 'https://new.example', email: 'new@p-1.iam.gserviceaccount.com' };
  assert.equal(await post(bearer(token(renewed))), 204);
  assert.equal(await post(bearer(token({ aud: `https://new.example,${AUDIENCE}` }))), 401);
  assert.equal(published.length, 2);
});
