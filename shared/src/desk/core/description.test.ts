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

test('gives topics and subscriptions their full names', () => {
  const { source, returnTopic } = one({ returnTopic: 'orders-return' });
  assert.equal(source, 'projects/shop/subscriptions/orders-sub');
  assert.equal(returnTopic, 'projects/shop/topics/orders-return');
});

test('says which stages a function has, and where its delayed messages go', () => {
  assert.deepEqual([one({}).claims, one({}).streams], [{ store: 'firestore' }, undefined]);
  assert.equal(one({ kind: 'delay' }).delays?.topic, 'projects/shop/topics/orders-out');
  assert.equal(one({ kind: 'pipeline' }).delays?.topic, 'projects/shop/topics/orders');
});

test('takes null for a field that is absent', () => {
  assert.equal(one({ sweep: null }).sweep, undefined);
});

test('reads comments and a byte order mark, and rejects a duplicate key with its line', () => {
  const text = '\uFEFF// production\r\n{"version":1,"project":"shop","functions":[],\r\n';
  assert.equal(parseDescription(`${text}}`).project, 'shop');
  assert.throws(() => parseDescription(`${text}"project":"test"}`), /line 3: duplicate key "project"/);
});

test('refuses a wrong file and names the field', () => {
  assert.throws(() => parseDescription('{'), /description is not valid JSON/);
  assert.throws(() => parse({ returnTopic: 1 }), /functions\[0\]\.returnTopic is 1/);
  assert.throws(() => parse({ environment: {} }), /functions\[0\]: SOURCE_SUBSCRIPTION is not set/);
  assert.throws(() => parse({}, {}), /a different name for each function/);
});

test('ignores unknown keys at every level, because a newer deployment may have written them', () => {
  const added = { added: { since: 'a later version' } };
  assert.equal(one({ ...added, sweep: { every: '1m', ...added } }).sweep?.every, '1m');
  const names = { topic: 'orders', subscription: 'billing', deadLetterTopic: 'dead', returnTopic: 'back' };
  const subscribers = { billing: { ...names, ...added, expire: { after: '5m', ...added } } };
  const app = { ...added, firestore: { database: 'data', prefix: 'shop', ...added }, subscribers };
  const orchestrators = [{ consumer: 'trips', topic: 'saga', schema: 'sagas', ...added }];
  const file = { version: 1, project: 'shop', functions: [], app, orchestrators, ...added };
  assert.equal(parseDescription(JSON.stringify(file)).functions[0]?.environment['EXPIRE_AFTER'], '5m');
});

test('an orchestrator of a program has one store, and a topic with its full name', () => {
  const own = (place: object) => {
    const orchestrators = [{ consumer: 'trips', topic: 'saga', ...place }];
    return parseDescription(JSON.stringify({ version: 1, project: 'shop', functions: [], orchestrators }));
  };
  assert.equal(own({ schema: 'sagas' }).orchestrators[0]?.topic, 'projects/shop/topics/saga');
  assert.throws(() => own({}), /orchestrators\[0\] is in 0 stores/);
  assert.throws(() => own({ schema: 'a', collection: 'b' }), /is in 2 stores/);
});

test('refuses a secret without repeating it', () => {
  assert.throws(
    () => parse({ environment: { ...environment, REDIS_URL: 'redis://:hidden@host' } }),
    ({ message }: Error) => message.includes('REDIS_URL') && !message.includes('hidden'),
  );
});
