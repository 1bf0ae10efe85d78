import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readConfig } from './index.ts';

const BASE = {
  GOOGLE_CLOUD_PROJECT: 'p',
  TARGET_TOPIC: 'out',
  DEAD_LETTER_TOPIC: 'dead',
  SOURCE_TOPIC: 'source',
  DELAY_QUEUE: 'later',
  TASKS_LOCATION: 'us-central1',
};

test('readConfig expands short names and applies defaults', () => {
  assert.deepEqual(readConfig({ ...BASE, MAX_BYTES_IN_FLIGHT: '20000000' }, 'pipeline'), {
    name: 'pipeline',
    project: 'p',
    consumer: 'pipeline',
    targetTopic: 'projects/p/topics/out',
    deadLetterTopic: 'projects/p/topics/dead',
    timeout: '60s',
    firestore: { database: '(default)', collectionPrefix: 'pubsub-guarantees' },
    emulators: {},
    order: {
      lease: '60s',
      start: 1,
      maxAttempts: 10,
      onPoison: 'block',
      onUnknownStale: 'deadLetter',
      scope: 'source',
      onGap: 'wait',
      gap: { timeout: '5m' },
    },
    dedup: { lease: '30s', retention: '8d', onConflict: 'deadLetter', onStoreUnavailable: 'retry' },
    delay: {
      queues: ['projects/p/locations/us-central1/queues/later'],
      topic: 'projects/p/topics/source',
      republisher: { service: 'republisher' },
      ledger: 'keys',
      payloads: true,
    },
    outbox: { isOn: false },
    wake: undefined,
    checkWindows: 'on',
    declaredWindows: { publisherRepeatsWithin: '0s', delaySpread: '0s', republisherOutage: '1d' },
    strictAttributes: 'harmful',
    debug: false,
    maxBytesInFlight: 20_000_000,
  });
});

test('MAX_BYTES_IN_FLIGHT must be an integer of at least 1 MiB, and has a default', () => {
  const bytes = (value: string) => readConfig({ ...BASE, MAX_BYTES_IN_FLIGHT: value }, 'pipeline');
  for (const wrong of ['0', '1000', '-1', '20MB', '1e9']) {
    assert.throws(() => bytes(wrong), {
      message: `MAX_BYTES_IN_FLIGHT is "${wrong}". Expected: an integer number of bytes, at least 1048576.`,
    });
  }
  assert.ok(readConfig(BASE, 'pipeline').maxBytesInFlight >= 14 * 1_048_576);
});

test('readConfig reads and validates FUNCTION_TIMEOUT, CHECK_WINDOWS and LOG_LEVEL', () => {
  const set = { FUNCTION_TIMEOUT: '540s', CHECK_WINDOWS: 'off', LOG_LEVEL: 'debug' };
  const { functionTimeout, checkWindows, debug } = readConfig({ ...BASE, ...set }, 'dedup');
  assert.deepEqual([functionTimeout, checkWindows, debug], ['540s', 'off', true]);
  for (const [variable, value] of [
    ['FUNCTION_TIMEOUT', '540'],
    ['CHECK_WINDOWS', 'no'],
    ['STRICT_ATTRIBUTES', 'yes'],
    ['LOG_LEVEL', 'warn'],
  ] as const) {
    assert.throws(
      () => readConfig({ ...BASE, [variable]: value }, 'dedup'),
      (error) => error instanceof Error && error.message.startsWith(`${variable} is "${value}"`),
    );
  }
});

test('readConfig accepts full resource names, K_SERVICE as the consumer and a republisher URL', () => {
  const config = readConfig(
    {
      ...BASE,
      TARGET_TOPIC: 'projects/other/topics/out',
      SOURCE_SUBSCRIPTION: 'in-sub',
      K_SERVICE: 'orders-delay',
      DELAY_QUEUE: 'projects/p/locations/europe-west1/queues/later',
      REPUBLISHER_URL: 'https://republisher.example',
      REPUBLISHER_SERVICE_ACCOUNT: 'caller@p.iam.gserviceaccount.com',
    },
    'delay',
  );
  assert.equal(config.consumer, 'orders-delay');
  assert.equal(config.source, 'projects/p/subscriptions/in-sub');
  assert.equal(config.delay?.topic, 'projects/other/topics/out');
  assert.deepEqual(config.delay?.queues, ['projects/p/locations/europe-west1/queues/later']);
  assert.deepEqual(config.delay?.republisher, {
    url: 'https://republisher.example',
    serviceAccount: 'caller@p.iam.gserviceaccount.com',
  });
});

const REFUSED: readonly (readonly [
  what: string,
  target: string,
  variables: Record<string, string>,
  says: RegExp,
])[] = [
  ['an empty function target', '', {}, /FUNCTION_TARGET is "".*dedup, delay, fifo, pipeline/],
  ['an empty project ID', 'dedup', { GOOGLE_CLOUD_PROJECT: '' }, /GOOGLE_CLOUD_PROJECT is not set/],
  ['a blank target topic', 'dedup', { TARGET_TOPIC: ' ' }, /TARGET_TOPIC is not set/],
  ['an empty dead-letter topic', 'fifo', { DEAD_LETTER_TOPIC: '' }, /DEAD_LETTER_TOPIC is not set/],
  ['an invalid topic name', 'fifo', { TARGET_TOPIC: 'a b' }, /TARGET_TOPIC is "a b"\. Expected:/],
  ['an empty delay queue name', 'delay', { DELAY_QUEUE: '' }, /DELAY_QUEUE is not set/],
  ['a queue without its location', 'delay', { TASKS_LOCATION: '' }, /TASKS_LOCATION is not set/],
  ['a pipeline without a source topic', 'pipeline', { SOURCE_TOPIC: '' }, /SOURCE_TOPIC is not set/],
  [
    'an unknown store',
    'dedup',
    { DEDUP_STORE: 'mysql' },
    /DEDUP_STORE is "mysql"\. Expected: firestore, redis or postgres/,
  ],
  ['Redis without its URL', 'dedup', { DEDUP_STORE: 'redis' }, /REDIS_URL is not set/],
  ['a duration without a unit', 'dedup', { DEDUP_LEASE: '30' }, /DEDUP_LEASE is "30"\. Expected:/],
  [
    'an unknown conflict policy',
    'dedup',
    { DEDUP_ON_CONFLICT: 'drop' },
    /is "drop"\. Expected: deadLetter or ack or/,
  ],
  [
    'an unknown policy for an unavailable store',
    'dedup',
    { DEDUP_ON_STORE_UNAVAILABLE: 'ack' },
    /Expected: retry or process/,
  ],
  [
    'a lease as long as the retention period',
    'dedup',
    { DEDUP_LEASE: '8d' },
    /DEDUP_LEASE is "8d"\. Expected: less than DEDUP_RETENTION \(8d\)/,
  ],
  ['a handler timeout of zero', 'fifo', { HANDLER_TIMEOUT: '0s' }, /HANDLER_TIMEOUT is "0s"/],
  [
    'a republisher URL without a service account',
    'delay',
    { REPUBLISHER_URL: 'https://r.example' },
    /REPUBLISHER_SERVICE_ACCOUNT/,
  ],
  [
    'a republisher URL without https',
    'delay',
    { REPUBLISHER_URL: 'http://r.example', REPUBLISHER_SERVICE_ACCOUNT: 'a@b' },
    /REPUBLISHER_URL is "http:\/\/r.example"\. Expected: an https URL/,
  ],
  [
    'a Cloud Tasks emulator address without a port',
    'delay',
    { CLOUD_TASKS_EMULATOR_HOST: 'localhost' },
    /host:port/,
  ],
  [
    'a Cloud Tasks emulator port above 65535',
    'delay',
    { CLOUD_TASKS_EMULATOR_HOST: 'h:99999' },
    /HOST is "h:99999"/,
  ],
  ['a project ID with a space', 'fifo', { GOOGLE_CLOUD_PROJECT: 'a b' }, /GOOGLE_CLOUD_PROJECT is "a b"/],
  [
    'a full topic name with a space',
    'fifo',
    { TARGET_TOPIC: 'projects/p/topics/a b' },
    /TARGET_TOPIC is "projects/,
  ],
  [
    'a dead-letter topic that equals the target topic',
    'fifo',
    { DEAD_LETTER_TOPIC: 'out' },
    /DEAD_LETTER_TOPIC is .*TARGET_TOPIC/,
  ],
  [
    'a source topic that equals the target topic',
    'pipeline',
    { SOURCE_TOPIC: 'out' },
    /SOURCE_TOPIC is .*a different topic from TARGET_TOPIC/,
  ],
  [
    'a source topic that equals the dead-letter topic',
    'pipeline',
    { SOURCE_TOPIC: 'dead' },
    /SOURCE_TOPIC is .*different topic from DEAD_LETTER_TOPIC/,
  ],
  [
    'a deduplication lease under one second',
    'dedup',
    { DEDUP_LEASE: '1ms' },
    /DEDUP_LEASE is "1ms"\. Expected: at least 1s/,
  ],
  [
    'an ordering lease under one second',
    'fifo',
    { ORDER_LEASE: '1ms' },
    /ORDER_LEASE is "1ms"\. Expected: at least 1s/,
  ],
  [
    'a handler timeout above the longest ack deadline',
    'dedup',
    { HANDLER_TIMEOUT: '11m' },
    /HANDLER_TIMEOUT is "11m"\. Expected: at most the longest ack deadline \(600s\)/,
  ],
  ['an invalid Firestore database ID', 'fifo', { FIRESTORE_DATABASE: 'a/b' }, /FIRESTORE_DATABASE is "a\/b"/],
  [
    'a republisher URL combined with a republisher service',
    'delay',
    { REPUBLISHER_URL: 'https://r.example', REPUBLISHER_SERVICE: 's' },
    /REPUBLISHER_SERVICE is "s"\. Expected: no value, because REPUBLISHER_URL/,
  ],
  [
    'a service account without a republisher URL',
    'delay',
    { REPUBLISHER_SERVICE_ACCOUNT: 'a@b' },
    /REPUBLISHER_SERVICE_ACCOUNT is "a@b"\. Expected: no value, unless REPUBLISHER_URL/,
  ],
  [
    'an invalid service account',
    'delay',
    { REPUBLISHER_URL: 'https://r.example', REPUBLISHER_SERVICE_ACCOUNT: 'a' },
    /REPUBLISHER_SERVICE_ACCOUNT is "a"/,
  ],
  [
    'an invalid republisher service name',
    'delay',
    { REPUBLISHER_SERVICE: 'a b' },
    /REPUBLISHER_SERVICE is "a b"/,
  ],
  [
    'a malformed Redis URL',
    'dedup',
    { DEDUP_STORE: 'redis', REDIS_URL: 'redis:// bad host' },
    /REDIS_URL is not a Redis URL.*percent-encoded/,
  ],
  ['a collection prefix with a slash', 'fifo', { COLLECTION_PREFIX: 'a/b' }, /COLLECTION_PREFIX is "a\/b"/],
];

for (const [what, target, variables, says] of REFUSED) {
  test(`readConfig rejects an invalid environment and names the variable: ${what}`, () => {
    assert.throws(() => readConfig({ ...BASE, ...variables }, target), {
      name: 'ConfigError',
      message: says,
    });
  });
}

test('the error for an invalid REDIS_URL omits the URL, which may contain a password', () => {
  const variables = { ...BASE, DEDUP_STORE: 'redis', REDIS_URL: 'secret@host' };
  assert.throws(
    () => readConfig(variables, 'dedup'),
    (error: Error) => !error.message.includes('secret'),
  );
});

test('readConfig reads and validates the POSTGRES_* variables for DEDUP_STORE=postgres', () => {
  const given = { ...BASE, DEDUP_STORE: 'postgres', POSTGRES_URL: 'postgresql://worker@10.0.0.3/shop' };
  const read = (variables: Readonly<Record<string, string>> = {}) =>
    readConfig({ ...given, ...variables }, 'dedup').dedup?.postgres;
  assert.deepEqual(read(), { url: given.POSTGRES_URL, schema: 'claims', byIam: false, connections: 10 });
  const socket = 'postgresql://worker%40shop.iam@/shop?host=/cloudsql/shop:europe-west1:main';
  assert.equal(read({ POSTGRES_URL: socket, POSTGRES_IAM: 'on' })?.url, socket);
  assert.deepEqual(read({ POSTGRES_SCHEMA: 'once', POSTGRES_IAM: 'on', POSTGRES_CONNECTIONS: '3' }), {
    url: given.POSTGRES_URL,
    schema: 'once',
    byIam: true,
    connections: 3,
  });
  const refused: readonly (readonly [Readonly<Record<string, string>>, RegExp])[] = [
    [{ POSTGRES_URL: '' }, /^POSTGRES_URL is not set\. Expected: postgresql:/],
    [{ POSTGRES_URL: 'secret@host' }, /^POSTGRES_URL is not a Postgres URL/],
    [{ POSTGRES_SCHEMA: 'a;b' }, /^POSTGRES_SCHEMA is "a;b"/],
    [{ POSTGRES_IAM: 'on', POSTGRES_URL: 'postgresql://u:secret@/d?host=/s' }, /is a URL with a password/],
    [{ POSTGRES_IAM: 'yes' }, /^POSTGRES_IAM is "yes"\. Expected: off or on\.$/],
    [
      { POSTGRES_IAM: 'on', POSTGRES_URL: 'postgresql://u:secret@h/d' },
      /^POSTGRES_URL is a URL with a password/,
    ],
    [{ POSTGRES_CONNECTIONS: '0' }, /^POSTGRES_CONNECTIONS is "0"\. Expected: an integer from 1 to 100\.$/],
    [{ REDIS_PREFIX: 'a:' }, /^REDIS_PREFIX is "a:"\. Expected: no value, unless DEDUP_STORE=redis\.$/],
  ];
  for (const [variables, message] of refused) {
    assert.throws(
      () => read(variables),
      (error: Error) => message.test(error.message) && !error.message.includes('secret'),
    );
  }
  for (const DEDUP_STORE of ['firestore', 'redis']) {
    assert.throws(
      () => readConfig({ ...given, DEDUP_STORE, REDIS_URL: 'redis://r:6379' }, 'dedup'),
      /^ConfigError: POSTGRES_URL is set\. Expected: no value, unless DEDUP_STORE=postgres\.$/,
    );
  }
});

test('REDIS_PREFIX sets the key prefix, and requires DEDUP_STORE=redis', () => {
  const redis = { ...BASE, DEDUP_STORE: 'redis', REDIS_URL: 'redis://r:6379' };
  assert.equal(readConfig(redis, 'dedup').dedup?.redisPrefix, undefined);
  assert.equal(readConfig({ ...redis, REDIS_PREFIX: 'run-1:' }, 'dedup').dedup?.redisPrefix, 'run-1:');
  assert.throws(
    () => readConfig({ ...redis, REDIS_PREFIX: 'a b' }, 'dedup'),
    /REDIS_PREFIX is "a b"\. Expected: at most 100 characters without a space/,
  );
  assert.throws(
    () => readConfig({ ...BASE, REDIS_PREFIX: 'run-1:' }, 'dedup'),
    /REDIS_PREFIX is "run-1:"\. Expected: no value, unless DEDUP_STORE=redis/,
  );
});

test('readConfig rejects WAKE_QUEUE and COUNTER_SCOPE for the delay function, which would ignore them', () => {
  const wake = { WAKE_QUEUE: 'wake', WAKE_URL: 'https://f', WAKE_SERVICE_ACCOUNT: 'a@b' };
  const { wake: read, outbox } = readConfig({ ...BASE, ...wake, OUTBOX: 'on' }, 'fifo');
  assert.equal(read?.queue, 'projects/p/locations/us-central1/queues/wake');
  assert.deepEqual(outbox, { isOn: true });
  assert.throws(
    () => readConfig({ ...BASE, ...wake }, 'delay'),
    /WAKE_QUEUE is .*no value, except in a fifo or pipeline function/,
  );
  const scope = { COUNTER_SCOPE: 's', ORDER_START: 'counter' };
  assert.equal(readConfig({ ...BASE, ...scope }, 'fifo').outbox.counterScope, 's');
  assert.throws(
    () => readConfig({ ...BASE, ...scope }, 'delay'),
    /COUNTER_SCOPE is "s"\. Expected: no value, unless OUTBOX/,
  );
});
