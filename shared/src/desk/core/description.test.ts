import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type DescribedFunction, type Description, parseDescription } from './description.ts';

const environment = {
  CONSUMER: 'orders',
  SOURCE_SUBSCRIPTION: 'orders-sub',
  TARGET_TOPIC: 'orders-out',
  DEAD_LETTER_TOPIC: 'orders-dead',
  DELAY_QUEUE: 'projects/shop/locations/us-west1/queues/delay',
};
const parse = (...entries: object[]): Description =>
  parseDescription(
    JSON.stringify({
      version: 1,
      project: 'shop',
      functions: entries.map((entry) => ({ kind: 'dedup', sourceTopic: 'orders', environment, ...entry })),
    }),
  );
const one = (entry: object): DescribedFunction => parse(entry).functions[0] ?? assert.fail();

test('parseDescription expands topic and subscription IDs to full names', () => {
  const { source, returnTopic } = one({ returnTopic: 'orders-return' });
  assert.equal(source, 'projects/shop/subscriptions/orders-sub');
  assert.equal(returnTopic, 'projects/shop/topics/orders-return');
});

test("parseDescription derives a function's features and the topic of its delayed messages", () => {
  assert.deepEqual([one({}).claims, one({}).streams], [{ store: 'firestore' }, undefined]);
  assert.equal(one({ kind: 'delay' }).delays?.topic, 'projects/shop/topics/orders-out');
  assert.equal(one({ kind: 'pipeline' }).delays?.topic, 'projects/shop/topics/orders');
});

test('parseDescription treats a null field as absent', () => {
  assert.equal(one({ sweep: null }).sweep, undefined);
});

test('parseDescription accepts comments and a byte order mark but rejects a duplicate key', () => {
  const text = '\uFEFF// production\r\n{"version":1,"project":"shop","functions":[],\r\n';
  assert.equal(parseDescription(`${text}}`).project, 'shop');
  assert.throws(() => parseDescription(`${text}"project":"test"}`), /line 3: duplicate key "project"/);
});

test('parseDescription rejects an invalid file and names the invalid field', () => {
  assert.throws(() => parseDescription('{'), /description is not valid JSON/);
  assert.throws(() => parse({ returnTopic: 1 }), /functions\[0\]\.returnTopic is 1/);
  assert.throws(() => parse({ environment: {} }), /functions\[0\]: SOURCE_SUBSCRIPTION is not set/);
  assert.throws(() => parse({}, {}), /a different name for each function/);
});

test('parseDescription ignores unknown keys at every level, for forward compatibility', () => {
  const added = { added: { since: 'a later version' } };
  assert.equal(one({ ...added, sweep: { every: '1m', ...added } }).sweep?.every, '1m');
  const names = { topic: 'orders', subscription: 'billing', deadLetterTopic: 'dead', returnTopic: 'back' };
  const subscribers = { billing: { ...names, ...added, expire: { after: '5m', ...added } } };
  const app = { ...added, firestore: { database: 'data', prefix: 'shop', ...added }, subscribers };
  const orchestrators = [{ consumer: 'trips', topic: 'saga', schema: 'sagas', ...added }];
  const file = { version: 1, project: 'shop', functions: [], app, orchestrators, ...added };
  assert.equal(parseDescription(JSON.stringify(file)).functions[0]?.settings.policies.expire?.after, '5m');
});

test('an orchestrator entry must name exactly one store, and its topic is expanded to a full name', () => {
  const own = (place: object) => {
    const orchestrators = [{ consumer: 'trips', topic: 'saga', ...place }];
    return parseDescription(JSON.stringify({ version: 1, project: 'shop', functions: [], orchestrators }));
  };
  assert.equal(own({ schema: 'sagas' }).orchestrators[0]?.topic, 'projects/shop/topics/saga');
  assert.throws(() => own({}), /orchestrators\[0\] is in 0 stores/);
  assert.throws(() => own({ schema: 'a', collection: 'b' }), /is in 2 stores/);
});

test('parseDescription rejects a secret variable without printing its value', () => {
  assert.throws(
    () => parse({ environment: { ...environment, REDIS_URL: 'redis://:hidden@host' } }),
    ({ message }: Error) => message.includes('REDIS_URL') && !message.includes('hidden'),
  );
});
