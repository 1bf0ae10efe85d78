import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConfigError } from 'pubsub-guarantees';
import { readConfig } from './config.ts';

const common = {
  GOOGLE_CLOUD_PROJECT: 'p-1',
  ALLOWED_TOPICS: 'out, projects/q/topics/other',
  DEAD_LETTER_TOPIC: 'dead-letters',
  DELAY_QUEUE: 'delay-queue',
  TASKS_LOCATION: 'us-central1',
};
const onAppEngine = { ...common, GAE_ENV: 'standard', GAE_SERVICE: 'later' };
const elsewhere = {
  ...common,
  OIDC_AUDIENCE: 'https://republisher.example',
  OIDC_SERVICE_ACCOUNT: 'caller@p-1.iam.gserviceaccount.com',
};

test("on App Engine, readConfig expands short names and targets the republisher's own service", () => {
  assert.deepEqual(readConfig({ ...onAppEngine, PORT: '8081', GAE_MEMORY_MB: '384' }), {
    project: 'p-1',
    port: 8081,
    allowedTopics: ['projects/p-1/topics/out', 'projects/q/topics/other'],
    deadLetterTopic: 'projects/p-1/topics/dead-letters',
    queues: ['projects/p-1/locations/us-central1/queues/delay-queue'],
    target: { appEngine: { service: 'later' } },
    callers: { appEngine: { queues: ['delay-queue'] } },
    firestore: { database: '(default)', collectionPrefix: 'pubsub-guarantees' },
    emulators: {},
    // The expected limit is (384 MB - 160 MiB) / 5.
    maxBytesInFlight: 43_245_568,
  });
});

test('DRAINING_QUEUES are accepted as callers but receive no new tasks', () => {
  const drains = { ...onAppEngine, DRAINING_QUEUES: 'old,projects/p-1/locations/us-central1/queues/older' };
  const { callers, queues } = readConfig(drains);
  assert.deepEqual(callers.appEngine, { queues: ['delay-queue', 'old', 'older'] });
  assert.deepEqual(queues, ['projects/p-1/locations/us-central1/queues/delay-queue']);
});

test('outside App Engine, the OIDC variables configure both accepted callers and new tasks', () => {
  const { callers, target, port } = readConfig(elsewhere);
  const oidc = {
    audience: 'https://republisher.example',
    serviceAccount: 'caller@p-1.iam.gserviceaccount.com',
  };
  const accepted = { audiences: [oidc.audience], serviceAccounts: [oidc.serviceAccount] };
  assert.deepEqual(callers, { appEngine: false, oidc: accepted });
  assert.deepEqual(target, { url: 'https://republisher.example', ...oidc });
  assert.equal(port, 8080);
  const named = { ...elsewhere, OIDC_AUDIENCE: 'later', REPUBLISHER_URL: 'https://r.example/republish' };
  assert.deepEqual(readConfig(named).target, {
    ...oidc,
    audience: 'later',
    url: 'https://r.example/republish',
  });
});

test('readConfig accepts several OIDC audiences and accounts, and uses the first of each for new tasks', () => {
  const { callers, target } = readConfig({
    ...elsewhere,
    OIDC_AUDIENCE: 'https://new.example, https://republisher.example',
    OIDC_SERVICE_ACCOUNT: 'new@p-1.iam.gserviceaccount.com,caller@p-1.iam.gserviceaccount.com',
  });
  assert.deepEqual(callers.oidc, {
    audiences: ['https://new.example', 'https://republisher.example'],
    serviceAccounts: ['new@p-1.iam.gserviceaccount.com', 'caller@p-1.iam.gserviceaccount.com'],
  });
  assert.deepEqual(target, {
    url: 'https://new.example',
    serviceAccount: 'new@p-1.iam.gserviceaccount.com',
    audience: 'https://new.example',
  });
});

test('expands the queue IDs in DELAY_QUEUES to full names', () => {
  const { queues } = readConfig({
    ...onAppEngine,
    DELAY_QUEUE: '',
    DELAY_QUEUES: 'a, projects/q/locations/l/queues/b',
  });
  assert.deepEqual(queues, [
    'projects/p-1/locations/us-central1/queues/a',
    'projects/q/locations/l/queues/b',
  ]);
});

test('on Cloud Run, App Engine headers are not trusted even if GAE_ENV is set', () => {
  const { callers } = readConfig({ ...elsewhere, GAE_ENV: 'standard', K_SERVICE: 'republisher' });
  assert.equal(callers.appEngine, false);
  const alone = { ...onAppEngine, K_SERVICE: 'republisher' };
  assert.throws(
    () => readConfig(alone),
    /^ConfigError: OIDC_AUDIENCE is not set\. Expected: .*outside App Engine/,
  );
});

test('CLOUD_TASKS_EMULATOR_HOST binds the republisher to the loopback interface', () => {
  const { host, emulators } = readConfig({ ...onAppEngine, CLOUD_TASKS_EMULATOR_HOST: '127.0.0.1:8123' });
  assert.deepEqual({ host, emulators }, { host: '127.0.0.1', emulators: { tasks: '127.0.0.1:8123' } });
});

test('QUEUE_MAX_ATTEMPTS sets maxAttempts', () => {
  assert.equal(readConfig({ ...onAppEngine, QUEUE_MAX_ATTEMPTS: '100' }).maxAttempts, 100);
});

test('rejects PUBSUB_EMULATOR_HOST on a deployed App Engine or Cloud Run instance', () => {
  const emulator = { PUBSUB_EMULATOR_HOST: '127.0.0.1:8085' };
  for (const [variable, environment] of [
    ['GAE_INSTANCE', { ...onAppEngine, GAE_INSTANCE: 'i-1' }],
    ['K_SERVICE', { ...elsewhere, K_SERVICE: 'i-1' }],
  ] as const) {
    assert.throws(
      () => readConfig({ ...environment, ...emulator }),
      new RegExp(
        `PUBSUB_EMULATOR_HOST is "127.0.0.1:8085". Expected: no value, because this is a deployed .*${variable} is "i-1".`,
      ),
    );
  }
});

const refused: readonly (readonly [string, Record<string, string | undefined>, RegExp])[] = [
  [
    'an empty GOOGLE_CLOUD_PROJECT',
    { ...onAppEngine, GOOGLE_CLOUD_PROJECT: '' },
    /^GOOGLE_CLOUD_PROJECT is not set\. Expected: /,
  ],
  [
    'a missing ALLOWED_TOPICS',
    { ...onAppEngine, ALLOWED_TOPICS: undefined },
    /^ALLOWED_TOPICS is not set\. Expected: /,
  ],
  [
    'an empty name in ALLOWED_TOPICS',
    { ...onAppEngine, ALLOWED_TOPICS: 'out,' },
    /^ALLOWED_TOPICS is ""\. Expected: /,
  ],
  [
    'a wildcard in ALLOWED_TOPICS',
    { ...onAppEngine, ALLOWED_TOPICS: '*' },
    /^ALLOWED_TOPICS is "\*"\. Expected: /,
  ],
  [
    'a blank DEAD_LETTER_TOPIC',
    { ...onAppEngine, DEAD_LETTER_TOPIC: ' ' },
    /^DEAD_LETTER_TOPIC is not set\. Expected: /,
  ],
  ['an invalid DELAY_QUEUE', { ...onAppEngine, DELAY_QUEUE: 'a/b' }, /^DELAY_QUEUE is "a\/b"\. Expected: /],
  [
    'DELAY_QUEUE combined with DELAY_QUEUES',
    { ...onAppEngine, DELAY_QUEUES: 'a,b' },
    /^DELAY_QUEUE is "delay-queue"\. Expected: no value, because DELAY_QUEUES is set/,
  ],
  [
    'a duplicate in DELAY_QUEUES',
    { ...onAppEngine, DELAY_QUEUE: '', DELAY_QUEUES: 'a,b,a' },
    /^DELAY_QUEUES is "a,b,a"\. Expected: a list without duplicates/,
  ],
  [
    'an empty name in DELAY_QUEUES',
    { ...onAppEngine, DELAY_QUEUE: '', DELAY_QUEUES: 'a,' },
    /^DELAY_QUEUES is ""\. Expected: /,
  ],
  [
    'an empty DELAY_QUEUE without DELAY_QUEUES',
    { ...onAppEngine, DELAY_QUEUE: '' },
    /^DELAY_QUEUE is not set\. Expected: .*DELAY_QUEUES/,
  ],
  [
    'GAE_ENV=local without OIDC_AUDIENCE',
    { ...common, GAE_ENV: 'local' },
    /^OIDC_AUDIENCE is not set\. Expected: /,
  ],
  [
    'an empty entry in OIDC_AUDIENCE',
    { ...elsewhere, OIDC_AUDIENCE: 'https://r.example,' },
    /^OIDC_AUDIENCE is "/,
  ],
  [
    'a missing TASKS_LOCATION',
    { ...onAppEngine, TASKS_LOCATION: undefined },
    /^TASKS_LOCATION is not set\. Expected: /,
  ],
  ['a non-numeric PORT', { ...onAppEngine, PORT: 'http' }, /^PORT is "http"\. Expected: /],
  ['a PORT above 65535', { ...onAppEngine, PORT: '65536' }, /^PORT is "65536"\. Expected: /],
  [
    'QUEUE_MAX_ATTEMPTS=0',
    { ...onAppEngine, QUEUE_MAX_ATTEMPTS: '0' },
    /^QUEUE_MAX_ATTEMPTS is "0"\. Expected: /,
  ],
  [
    'a URL in CLOUD_TASKS_EMULATOR_HOST',
    { ...onAppEngine, CLOUD_TASKS_EMULATOR_HOST: 'http://x' },
    /^CLOUD_TASKS_EMULATOR_HOST is /,
  ],
  [
    'a Pub/Sub emulator without a port',
    { ...onAppEngine, PUBSUB_EMULATOR_HOST: 'something' },
    /^PUBSUB_EMULATOR_HOST is "something"\. Expected: host:port/,
  ],
  [
    'an IPv6 Firestore emulator address without brackets',
    { ...onAppEngine, FIRESTORE_EMULATOR_HOST: '::1:21000' },
    /^FIRESTORE_EMULATOR_HOST is "::1:21000"\. Expected: /,
  ],
  [
    'an emulator port above 65535',
    { ...onAppEngine, CLOUD_TASKS_EMULATOR_HOST: 'h:99999' },
    /^CLOUD_TASKS_EMULATOR_HOST is "h:99999"/,
  ],
  [
    'a project ID with a space',
    { ...onAppEngine, GOOGLE_CLOUD_PROJECT: 'a b' },
    /^GOOGLE_CLOUD_PROJECT is "a b"/,
  ],
  [
    'an invalid REPUBLISHER_SERVICE',
    { ...onAppEngine, REPUBLISHER_SERVICE: 'a b' },
    /^REPUBLISHER_SERVICE is "a b"\. Expected: /,
  ],
  [
    'an unused REPUBLISHER_SERVICE_ACCOUNT on App Engine',
    { ...onAppEngine, REPUBLISHER_SERVICE_ACCOUNT: 'a@b' },
    /^REPUBLISHER_SERVICE_ACCOUNT is "a@b"\. Expected: no value on App Engine, unless/,
  ],
  [
    'a missing OIDC_AUDIENCE outside App Engine',
    common,
    /^OIDC_AUDIENCE is not set\. Expected: .*outside App Engine/,
  ],
  [
    'a missing OIDC_AUDIENCE, even with ALLOW_UNAUTH=1',
    { ...common, ALLOW_UNAUTH: '1' },
    /^OIDC_AUDIENCE is not set\. Expected: /,
  ],
  [
    'OIDC_AUDIENCE without OIDC_SERVICE_ACCOUNT outside App Engine',
    { ...elsewhere, OIDC_SERVICE_ACCOUNT: '' },
    /^OIDC_SERVICE_ACCOUNT is not set\. Expected: /,
  ],
  [
    'an OIDC_SERVICE_ACCOUNT that is not an email address',
    { ...elsewhere, OIDC_SERVICE_ACCOUNT: 'caller' },
    /^OIDC_SERVICE_ACCOUNT is "caller"\. Expected: /,
  ],
  [
    'a missing REPUBLISHER_URL if OIDC_AUDIENCE is not a URL',
    { ...elsewhere, OIDC_AUDIENCE: 'later' },
    /^REPUBLISHER_URL is not set\. Expected: /,
  ],
  [
    'OIDC_AUDIENCE without OIDC_SERVICE_ACCOUNT on App Engine',
    { ...onAppEngine, OIDC_AUDIENCE: 'x' },
    /^OIDC_SERVICE_ACCOUNT is not set\. Expected: /,
  ],
  [
    'a REPUBLISHER_URL without https',
    { ...elsewhere, REPUBLISHER_URL: 'http://r.example' },
    /^REPUBLISHER_URL is "http:\/\/r.example"\. Expected: an https URL/,
  ],
  [
    'REPUBLISHER_URL without OIDC settings',
    { ...onAppEngine, REPUBLISHER_URL: 'https://r.example' },
    /^REPUBLISHER_URL is "/,
  ],
  [
    'REPUBLISHER_SERVICE outside App Engine',
    { ...elsewhere, REPUBLISHER_SERVICE: 's' },
    /^REPUBLISHER_SERVICE is "s"\. Expected: /,
  ],
  [
    'a REPUBLISHER_SERVICE_ACCOUNT that differs from OIDC_SERVICE_ACCOUNT',
    { ...elsewhere, REPUBLISHER_SERVICE_ACCOUNT: 'b@c' },
    /^REPUBLISHER_SERVICE_ACCOUNT is /,
  ],
];

for (const [name, environment, text] of refused) {
  test(`readConfig throws a one-line ConfigError for ${name}`, () => {
    assert.throws(
      () => readConfig(environment),
      (error) => error instanceof ConfigError && text.test(error.message) && !error.message.includes('\n'),
    );
  });
}
