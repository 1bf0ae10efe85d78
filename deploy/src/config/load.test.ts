import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { assertProblems, FOLDER, load } from './config-fixture.ts';
import { checkConfig } from './index.ts';

const withEnv = (kind: string, ...variables: readonly string[]): string =>
  `functions:\n  one:\n    kind: ${kind}\n    from: input\n    to: output\n    env:\n${variables.map((line) => `      ${line}\n`).join('')}`;

test('loadConfig reports schema errors and topic routing errors together, in line order', () =>
  assertProblems(
    `regoin: europe-west1
topics:
  orders:
functions:
  first: { kind: dedupe, from: orders, to: unique }
  second: { kind: fifo, from: orders, to: orders }
  third: { kind: saga, from: saga, steps: [stock], to: stock }
subscribers:
  Billing_: { topic: projects/p/topics/orders }
  mail: { topic: orders, inorder: true, once:true, later: "true" }
alerts: true
`,
    /^1: unknown key "regoin" in the file\. Did you mean "region"\?$/,
    /^3: topics\.orders is empty\. .*\{\}/,
    /^5: functions\.first\.kind is "dedupe"\. Did you mean "dedup"\?$/,
    /^6: second closes a loop of topics: orders -> orders/,
    /^7: functions\.third needs the key "module"$/,
    /^7: functions\.third\.to .* a saga publishes to its steps$/,
    /^9: "Billing_" is not a valid name in subscribers/,
    /^9: subscribers\.Billing_\.topic .* Use a topic ID without projects/,
    /^10: subscribers\.mail\.later is "true"\. Use true or false, without quotes$/,
    /^10: unknown key "inorder" .* Did you mean "inOrder"\?$/,
    /^10: unknown key "once:true" .* space after the colon$/,
    /^11: alerts is true\. Use false, or/,
  ));

test('rejects a file that is empty, is not a map or is too large', async () => {
  await assertProblems('# nothing\n', /the file is empty/);
  await assertProblems('- orders\n', /^1: the file is a list\. Use a map/);
  await assertProblems(`# ${'x'.repeat(300_000)}`, /larger than the limit/);
});

test('loadConfig handles unusual keys such as __proto__ and constructor safely', async () => {
  await assertProblems('__proto__: { desk: true }\n', /^1: unknown key "__proto__"/);
  await assertProblems('topics: { "\\ud800": {} }\n', /^1: .*Unicode/);
  await assertProblems('topics: { "a%b/c~": {} }\n', /^1: "a%b\/c~" is not a valid name/);
  assert.equal(
    load('subscribers: { constructor: { topic: toString } }').subscribers['constructor']?.topic,
    'toString',
  );
});

test('rejects a loop through several functions, but not two routes to one topic', async () => {
  const routes = `functions:
  one: { kind: dedup, from: aaa, to: bbb, env: { STRICT_ATTRIBUTES: "off" } }
  two: { kind: delay, from: bbb, to: ccc }
  three: { kind: fifo, from: aaa, to: ccc }
`;
  await checkConfig(load(routes));
  await assertProblems(
    `${routes}  four: { kind: saga, from: ccc, steps: [ddd, aaa], module: s.ts }`,
    /^5: four closes a loop of topics: ccc -> aaa -> ccc\./,
  );
});

test('loadConfig rejects reserved names and names that collide with generated topics or subscriptions', () =>
  assertProblems(
    `topics:
  mail-return: {}
functions:
  one: { kind: dedup, from: orders, to: republisher-dead-letters }
  desk-worker: { kind: dedup, from: one-dead-letters, to: unique }
subscribers:
  mail: { topic: orders }
  one: { topic: orders }
  one-push: { topic: orders }
  mail-dead-letters: { topic: orders }
  google-ads: { topic: orders }
`,
    /^2: mail-return is the return topic of mail/,
    /^4: republisher-dead-letters is the dead-letter topic of the republisher/,
    /^5: the name desk-worker is reserved/,
    /^5: one-dead-letters is the dead-letter topic of one/,
    /^8: one is also the name of a function/,
    /^9: the name one-push is taken by the subscription of one/,
    /^10: the name mail-dead-letters is taken/,
    /^11: Pub\/Sub reserves names that start with goog/,
  ));

test('loadConfig rejects a subscriber without inOrder on the output topic of a fifo function', () =>
  assertProblems(
    `functions:
  ledger: { kind: fifo, from: entries, to: sorted }
subscribers:
  books: { topic: sorted, inOrder: true }
  mail: { topic: sorted }`,
    /^5: mail would lose the order in which ledger publishes to sorted/,
  ));

test('rejects a second saga function on the source topic of a saga function', async () => {
  const saga = '{ kind: saga, from: saga, steps: [stock], module: s.ts }';
  await assertProblems(
    `functions:\n  one: ${saga}\n  two: ${saga}`,
    /^2: one and two both read/,
    /^3: two and one both read/,
  );
});

test('rejects a republisher that sets both image and createApp', async () => {
  await assertProblems('republisher: { image: gcr.io/p/r, createApp: true }', /^1: image selects Cloud Run/);
});

test('rejects a republisher whose platform contradicts its other keys', async () => {
  await assertProblems(
    'republisher: { platform: cloud-run, service: late }',
    /^1: platform selects Cloud Run/,
  );
  await assertProblems(
    'republisher: { platform: app-engine, image: gcr.io/p/r }',
    /^1: image selects Cloud Run, but platform is app-engine/,
  );
});

test('the republisher gets the default service only if the file names it', () => {
  const serviceOf = (text: string) => load(`republisher: ${text}`).republisher.service;
  assert.equal(serviceOf('{ createApp: true }'), 'republisher');
  assert.equal(serviceOf('{ createApp: true, service: default }'), 'default');
});

test('maxInstances must be a positive integer', async () => {
  const withLimit = (limit: string) =>
    `functions:\n  once: { kind: dedup, from: aaa, to: bbb, maxInstances: ${limit} }`;
  assert.equal(load(withLimit('3')).functions['once']?.maxInstances, 3);
  for (const limit of ['0', '2.5', '"3"'])
    await assertProblems(withLimit(limit), /^2: .*maxInstances.*integer of at least 1/);
});

test('loadConfig rejects env variables that are derived, unknown, secret or for another function kind', async () => {
  await assertProblems(
    withEnv(
      'dedup',
      'TARGET_TOPIC: other',
      'LOG_LEVL: debug',
      'MY_OWN_SETTING_OF_X: a',
      'OTEL_TOKEN: a',
      'DEDUP_STORE: redis',
      'DEDUP_LEASE: 30',
    ),
    /^7: "TARGET_TOPIC" cannot be set .* derived from the keys from, to/,
    /^8: unknown variable "LOG_LEVL" .* Did you mean "LOG_LEVEL"\?/,
    /^9: unknown variable .* lists the variables/,
    /^10: "OTEL_TOKEN" cannot be set .* secret/,
    /^11: "DEDUP_STORE" cannot be set .* derived from the key store/,
    /^12: .*DEDUP_LEASE is 30\. .* with a unit/,
  );
  await assertProblems(
    withEnv('delay', 'ORDER_LEASE: 1m'),
    /^7: ORDER_LEASE of one does not apply to the kind delay/,
  );
});

test("the config file cannot override the sweep, the allowed topics or the republisher's database", async () => {
  await assertProblems(
    `${withEnv('delay', 'ALLOWED_TOPICS: other', 'FIRESTORE_DATABASE: other', 'COLLECTION_PREFIX: other')}    sweep: false
republisher:
  allowedTopics: [other]
  database: other
  env: { FIRESTORE_DATABASE: other }
`,
    /^7: "ALLOWED_TOPICS" cannot be set/,
    /^8: "FIRESTORE_DATABASE" cannot be set/,
    /^9: "COLLECTION_PREFIX" cannot be set/,
    /^10: unknown key "sweep"/,
    /^12: unknown key "allowedTopics"/,
    /^13: unknown key "database"/,
    /^14: unknown key "env"/,
  );
});

test('reports conflicting timeouts and retention periods at the variable that causes them', async () => {
  const cases: readonly (readonly [string, readonly string[], RegExp])[] = [
    ['dedup', ['DEDUP_RETENTION: 1d'], /^8: one: RETENTION_TOO_SHORT/],
    ['dedup', ['CHECK_WINDOWS: "off"', 'DEDUP_RETENTION: 1d'], /^9: one: RETENTION_TOO_SHORT/],
    ['pipeline', ['DELAY_SPREAD: 2d'], /^8: one: REPEAT_OUTLIVES_RECORDS/],
    ['pipeline', ['REPUBLISHER_OUTAGE: 9d'], /^8: one: TASK_OUTLIVES_RECORDS/],
    ['pipeline', ['ORDER_LEASE: 5s'], /^8: one: ORDER_LEASE is "5s"/],
    ['delay', ['HANDLER_TIMEOUT: 5s'], /^8: one: HANDLER_TIMEOUT is "5s"/],
    ['delay', ['HANDLER_TIMEOUT: 10m'], /^8: HANDLER_TIMEOUT .* at most 570s/],
    [
      'fifo',
      ['ORDER_ON_GAP: skip', 'ORDER_GAP_TIMEOUT: 30s'],
      /^9: ORDER_GAP_TIMEOUT of one must be at least/,
    ],
    ['fifo', ['ORDER_MAX_ATTEMPTS: 0'], /^8: .* an integer from 1/],
    ['fifo', ['OUTBOX_RETENTION: 9d'], /^8: .* without OUTBOX/],
    ['fifo', ['OUTBOX_SHARDS: 4'], /^8: OUTBOX_SHARDS of one needs OUTBOX/],
  ];
  for (const [kind, variables, problem] of cases)
    await assertProblems(withEnv(kind, 'LOG_LEVEL: debug', ...variables), problem);
  await checkConfig(
    load(withEnv('pipeline', 'HANDLER_TIMEOUT: 570s', 'DEDUP_LEASE: 3m', 'DEDUP_RETENTION: 7d')),
  );
});

test("a saga's module path is resolved relative to the config file", async () => {
  const file =
    'functions:\n  sagas:\n    kind: saga\n    from: saga\n    steps: [stock]\n    module: ./sagas.ts\n';
  await assertProblems(file, /^6: sagas: there is no file .*sagas\.ts$/);
  writeFileSync(join(FOLDER, 'sagas.ts'), '');
  await checkConfig(load(file));
});

test('names the remedy for a misplaced option and for a duration in milliseconds', () =>
  assertProblems(
    `subscribers:
  ledger: { topic: orders, inOrder: true, start: lowest }
  mail: { topic: orders, retry: { after: [100ms] } }
functions:
  sorter: { kind: fifo, from: orders, to: sorted, start: lowest }
`,
    /^2: unknown key "start" .* option of app\.subscribe$/,
    /^3: .* is "100ms"\. .* Use whole seconds, such as 1s$/,
    /^5: unknown key "start" .* Set ORDER_START under env$/,
  ));

test('subscriptions defaults to an empty map', () => {
  assert.deepEqual(load('subscribers: { billing: { topic: orders } }\n').subscriptions, {});
});
