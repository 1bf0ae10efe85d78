import assert from 'node:assert/strict';
import test from 'node:test';
import { PermanentError } from '../core/errors.ts';
import type { Message } from '../core/message.ts';
import type { HttpRequest } from './http-request.ts';
import { readPush } from './push.ts';

const NOW = Date.UTC(2026, 5, 1);
const SUBSCRIPTION = 'projects/p/subscriptions/s';
const TYPE = 'google.cloud.pubsub.topic.v1.messagePublished';
const BIN = 'AP/+gMMo';
const UNI = 'eyJuYW1lIjoixYHDs2TFuiDml6XmnKwg8J+agCJ9';
const BIG = 'eyJ0d2VldCI6MTUyNDgzMTE4MzIwMDI2MDA5N30=';
const ce = {
  'ce-id': '42',
  'ce-type': TYPE,
  'ce-specversion': '1.0',
  'ce-source': '//pubsub.googleapis.com/projects/p/topics/t',
};

const post = (body: unknown, headers: HttpRequest['headers'] = {}): HttpRequest => ({
  method: 'POST',
  headers: { 'content-type': 'application/json', ...headers },
  rawBody:
    body instanceof Uint8Array ? body : Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)),
});
const read = (body: unknown, headers?: HttpRequest['headers']): Message => readPush(post(body, headers), NOW);
const message = (parts: object = {}): object => ({ messageId: '42', data: 'aGVsbG8=', ...parts });
const refuses = (body: unknown, headers: HttpRequest['headers'], code: string, text: RegExp): void =>
  assert.throws(
    () => read(body, headers),
    (error: Error & { code?: string }) => {
      assert.equal(error.name, 'PermanentError', error.stack);
      assert.equal(error.code, code, error.message);
      assert.match(error.message, text);
      return true;
    },
  );

const TIME = '2026-01-02T03:04:05.678Z';
const HELLO: Message = {
  id: '42',
  data: Buffer.from('hello'),
  attributes: {},
  orderingKey: 'k1',
  publishTime: new Date(TIME),
  subscription: SUBSCRIPTION,
};
const camel = { data: 'aGVsbG8=', messageId: '42', orderingKey: 'k1', publishTime: TIME };
const snake = { data: 'aGVsbG8=', message_id: '42', ordering_key: 'k1', publish_time: TIME };
const body = { message: { ...camel, ...snake }, subscription: SUBSCRIPTION };
const structured = { specversion: '1.0', id: '42', type: TYPE, source: 'x', time: TIME };
const json64 = Buffer.from(JSON.stringify(body)).toString('base64');
const unwrapped = {
  'X-Goog-Pubsub-Message-Id': '42',
  'x-goog-pubsub-publish-time': TIME,
  'x-goog-pubsub-subscription-name': SUBSCRIPTION,
  'x-goog-ordering-key': 'k1',
  'content-type': 'application/x-www-form-urlencoded',
  host: '127.0.0.1:80',
  'user-agent': 'Java/17',
  'content-length': '5',
  connection: 'keep-alive',
};

test('B03: readPush returns the same message for every request format', () => {
  const requests: Record<string, [unknown, HttpRequest['headers']?]> = {
    'binary CloudEvent': [body, { ...ce, 'ce-time': TIME }],
    'structured CloudEvent': [
      { ...structured, data: body },
      { 'content-type': 'application/cloudevents+json; charset=utf-8' },
    ],
    'structured CloudEvent, data_base64': [
      { ...structured, data_base64: json64 },
      { 'Content-Type': 'application/cloudevents+json' },
    ],
    'push, camel case': [{ message: camel, subscription: SUBSCRIPTION }],
    'push, snake case': [{ message: snake, subscription: SUBSCRIPTION }],
    'push, both, attributes empty': [{ ...body, message: { ...camel, ...snake, attributes: {} } }],
    'push, attributes null': [{ ...body, message: { ...camel, attributes: null } }],
    'push without wrapper': ['hello', unwrapped],
  };
  for (const [name, [sent, headers]] of Object.entries(requests))
    assert.deepEqual(read(sent, headers), HELLO, name);
});

test('B03: readPush parses a first-generation Cloud Functions event into a message with no subscription', () => {
  const { subscription, ...rest } = HELLO;
  assert.equal(subscription, SUBSCRIPTION);
  const legacy = {
    data: {
      '@type': 'type.googleapis.com/google.pubsub.v1.PubsubMessage',
      data: 'aGVsbG8=',
      attributes: null,
      orderingKey: 'k1',
    },
    context: {
      eventId: '42',
      timestamp: TIME,
      eventType: 'google.pubsub.topic.publish',
      resource: { name: 'projects/p/topics/t' },
    },
  };
  assert.deepEqual(read(legacy), rest);
  refuses({ ...legacy, context: { timestamp: TIME } }, {}, 'INVALID_BODY', /context.eventId is missing/);
});

const EMULATOR_PUSH = {
  subscription: SUBSCRIPTION,
  message: { data: 'aGVsbG8=', messageId: '42', attributes: {} },
};

test('B03: a push from the official emulator, which omits publishTime, gets the arrival time', () => {
  const { orderingKey, ...rest } = HELLO;
  assert.equal(orderingKey, 'k1');
  assert.deepEqual(read(EMULATOR_PUSH), {
    ...rest,
    publishTime: new Date(NOW),
    assumedPublishTime: 'not set',
  });
});

test("B03: a CloudEvent without publishTime gets the event's time", () => {
  const { orderingKey: _, ...rest } = HELLO;
  assert.deepEqual(read(EMULATOR_PUSH, { ...ce, 'ce-time': TIME }), rest);
});

test('B02: readPush accepts a message that has attributes but no data', () => {
  for (const data of [{}, { data: '' }, { data: null }]) {
    const received = read({
      subscription: SUBSCRIPTION,
      message: { messageId: '7', attributes: { type: 'ping' }, ...data },
    });
    assert.deepEqual(received.data, Buffer.alloc(0));
    assert.deepEqual(received.attributes, { type: 'ping' });
    assert.equal(received.id, '7');
  }
});

test('B25: readPush returns the data bytes unchanged', () => {
  for (const data of [BIN, UNI, BIG, 'H4sIAA==']) {
    const received = read({ message: message({ data }) });
    assert.equal(received.data.toString('base64'), data);
    assert.deepEqual(read(received.data, unwrapped).data, received.data);
  }
  assert.notEqual(read({ message: message({ data: BIN }) }).data.length, 14);
});

test('B25: attributes are decoded as UTF-8, in the body and in headers', () => {
  const name = 'Łódź 日本 🚀';
  assert.deepEqual(read({ message: message({ attributes: { name } }) }).attributes, { name });
  const asLatin1 = Buffer.from(name, 'utf8').toString('latin1');
  assert.deepEqual(read('hello', { ...unwrapped, name: asLatin1 }).attributes, { name });
  assert.deepEqual(read('hello', { ...unwrapped, name: 'caf\u00e9' }).attributes, { name: 'café' });
});

test('readPush checks every part of large base64 data', () => {
  const data = Buffer.alloc(200_000, 'abcde').toString('base64');
  assert.equal(read({ message: message({ data }) }).data.toString('base64'), data);
  for (const damaged of [
    `${data.slice(0, 150_000)}-${data.slice(150_001)}`,
    `${data}AAAA`,
    data.slice(0, -1),
  ])
    refuses({ message: message({ data: damaged }) }, {}, 'INVALID_BODY', /^message.data is not base64/);
});

test('readPush rejects data that is not standard padded base64', () => {
  for (const data of ['aGVsbG8', 'aGVsbG9=', 'aGVs bG8=', 'AP_-gMMo', '====', 'hello!', 'aGVsbG8=\n']) {
    refuses({ message: message({ data }) }, {}, 'INVALID_BODY', /^message.data is not base64/);
  }
  refuses({ message: message({ data: { a: 1 } }) }, {}, 'INVALID_BODY', /^message.data is of type object/);
});

test('B48: deliveryAttempt is omitted unless it is a positive integer', () => {
  for (const attempt of [0, -1, 1.5, '', 'x', null, undefined, NaN]) {
    assert.ok(
      !('deliveryAttempt' in read({ message: message(), deliveryAttempt: attempt })),
      String(attempt),
    );
  }
  assert.equal(read({ message: message(), deliveryAttempt: 5 }).deliveryAttempt, 5);
  assert.equal(read('', { ...unwrapped, 'x-goog-pubsub-delivery-attempt': '3' }).deliveryAttempt, 3);
});

test('a publish time is rounded up to the millisecond', () => {
  const received = read({ message: message({ publishTime: '2026-01-02T03:04:05.678000001Z' }) });
  assert.equal(received.publishTime.toISOString(), '2026-01-02T03:04:05.679Z');
});

test('readPush omits an empty ordering key and an empty subscription', () => {
  const received = read({ message: message({ orderingKey: '' }), subscription: '' });
  assert.ok(!('orderingKey' in received) && !('subscription' in received));
});

test('an attribute named __proto__ is kept as an ordinary attribute', () => {
  const received = read('{"message":{"messageId":"1","attributes":{"__proto__":"x","constructor":"y"}}}');
  assert.deepEqual(Object.entries(received.attributes), [
    ['__proto__', 'x'],
    ['constructor', 'y'],
  ]);
  assert.equal(Object.getPrototypeOf(received.attributes), Object.prototype);
});

test("B30: an unwrapped push's headers become attributes, except transport and platform headers", () => {
  const received = read('hello', {
    ...unwrapped,
    tenant: 'a',
    'x-cloud-trace-context': '1/2',
    traceparent: '00-1-2-03',
    authorization: 'Bearer secret',
    'x-forwarded-for': '10.0.0.1',
    'x-appengine-country': 'XX',
    'x-serverless-authorization': 'secret',
    'function-execution-id': 'abc',
    from: 'noreply@google.com',
    forwarded: 'for=x',
    via: '1.1 google',
    'ce-type': 'mine',
    list: ['a', 'b'],
    gone: undefined,
  });
  assert.deepEqual(received.attributes, { tenant: 'a', 'ce-type': 'mine', list: 'a, b' });
});

test('B30: readPush restores the camel case of toolkit attributes, such as dedupId, sent as headers', () => {
  const { attributes } = read('hello', { ...unwrapped, dedupid: 'd', SCHEDULEKEY: 'k', deliverat: 't' });
  assert.deepEqual(attributes, { dedupId: 'd', scheduleKey: 'k', deliverAt: 't' });
});

test('B30: custom attribute names in headers are lowercased', () => {
  const { attributes } = read('hello', { ...unwrapped, tenantId: 'a' });
  assert.deepEqual(attributes, { tenantid: 'a' });
});

test('B30: the header scheduleuntil gets its case back only if it ends a schedule', () => {
  const own = { scheduleuntil: '2030-06-30' };
  assert.deepEqual(read('hello', { ...unwrapped, ...own }).attributes, own);
  const schedule = { ...unwrapped, ...own, schedulecron: '0 9 * * *' };
  assert.equal(read('hello', schedule).attributes.scheduleUntil, '2030-06-30');
});

test('B30: an unwrapped push without a message ID header is rejected', () => {
  refuses('hello', { 'content-type': 'text/plain', tenant: 'a' }, 'NOT_FROM_PUBSUB', /enable write_metadata/);
  refuses(
    'hello',
    { 'x-goog-pubsub-publish-time': TIME },
    'INVALID_BODY',
    /Header x-goog-pubsub-message-id is missing/,
  );
});

test('a wrapped push that also has metadata headers is read as a wrapped push', () => {
  const headers = { ...unwrapped, 'content-type': 'application/json' };
  assert.deepEqual(read(body, headers), HELLO);
  // If the message ID in the body differs from the ID in the headers, the whole body is treated as the data of an
  // unwrapped push.
  const other = read({ message: message({ messageId: '1' }) }, headers);
  assert.equal(other.id, '42');
  assert.equal(other.data.toString(), '{"message":{"messageId":"1","data":"aGVsbG8="}}');
});

test('a malformed push is rejected with INVALID_BODY, and the error names the field', () => {
  const bad: [object, RegExp][] = [
    [{ message: message({ messageId: undefined }) }, /^message.messageId is missing/],
    [{ message: message({ messageId: '' }) }, /^message.messageId is missing/],
    [{ message: message({ messageId: 42 }) }, /^message.messageId is 42\. Expected: a string/],
    [{ message: null }, /^message is null/],
    [{ message: 'hello' }, /^message is of type string\. Expected: an object\.$/],
    [{ message: [] }, /^message is of type array/],
    [{ message: message({ attributes: { n: 1 } }) }, /^message.attributes\["n"\] is 1\. Expected: a string/],
    [{ message: message({ attributes: ['a'] }) }, /^message.attributes is /],
    [{ message: message({ attributes: { n: '\ud800' } }) }, /^message.attributes\["n"\] contains half/],
    [{ message: message({ publishTime: 'yesterday' }) }, /^message.publishTime is "yesterday"/],
    [{ message: message({ orderingKey: '\ud800' }) }, /^message.orderingKey contains half/],
    [{ message: message({ orderingKey: 7 }) }, /^message.orderingKey is 7/],
    [{ message: message(), subscription: 7 }, /^subscription is 7/],
  ];
  for (const [sent, text] of bad) refuses(sent, {}, 'INVALID_BODY', text);
});

test('a malformed CloudEvent is rejected with INVALID_BODY, and the error names the field', () => {
  const type = { 'content-type': 'application/cloudevents+json' };
  refuses(
    body,
    { ...ce, 'ce-type': 'google.cloud.storage.object.v1.finalized' },
    'INVALID_BODY',
    /^Header ce-type is "google.cloud.storage/,
  );
  refuses('{', ce, 'INVALID_BODY', /^The body of a CloudEvent/);
  refuses({ x: 1 }, ce, 'INVALID_BODY', /^message is missing/);
  refuses(
    { ...structured, data: { message: {} } },
    type,
    'INVALID_BODY',
    /^data.message.messageId is missing/,
  );
  refuses(
    { ...structured, data: 'text' },
    type,
    'INVALID_BODY',
    /^data is of type string\. Expected: an object/,
  );
  refuses({ ...structured, data_base64: '!' }, type, 'INVALID_BODY', /^data_base64 is not base64/);
  refuses({ ...structured, data_base64: 'AAAA' }, type, 'INVALID_BODY', /^data_base64 does not contain/);
  refuses(
    [],
    { 'content-type': 'application/cloudevents-batch+json' },
    'INVALID_BODY',
    /^Header content-type is/,
  );
});

test('a request that is not a Pub/Sub delivery is rejected with NOT_FROM_PUBSUB', () => {
  for (const junk of ['', '{"x":1}', '[]', 'null', '"text"', '{', 'hello', '{"data":{},"context":{}}']) {
    refuses(junk, {}, 'NOT_FROM_PUBSUB', /Expected: a Pub\/Sub push/);
  }
  refuses(Buffer.from([0xff, 0xfe]), {}, 'NOT_FROM_PUBSUB', /not a JSON object/);
});

test('the error for a malformed push never contains the payload', () => {
  const secret = 'SECRET';
  const event = { 'content-type': 'application/cloudevents+json' };
  const type = 'google.cloud.pubsub.topic.v1.messagePublished';
  const bodies: [unknown, Record<string, string>][] = [
    [{ message: secret }, {}],
    [{ message: [secret] }, {}],
    [{ message: { messageId: '1', data: { secret } } }, {}],
    [{ message: { messageId: '1', attributes: [secret] } }, {}],
    [{ type, data: secret }, event],
    [{ type, data: [secret] }, event],
    [{ type, data: { message: secret } }, event],
    [{ type, data_base64: Buffer.from(secret).toString('base64') }, event],
  ];
  for (const [body, headers] of bodies) {
    assert.throws(
      () => readPush({ method: 'POST', headers, rawBody: Buffer.from(JSON.stringify(body)) }, 0),
      (error) => error instanceof PermanentError && !error.message.includes(secret),
      JSON.stringify(body),
    );
  }
});

test("deeply nested JSON is rejected in a wrapped push, but accepted as an unwrapped push's data", () => {
  const deep = '['.repeat(100_000) + ']'.repeat(100_000);
  const body = `{"message":{"messageId":"1","attributes":{"a":${deep}}}}`;
  refuses(body, {}, 'NOT_FROM_PUBSUB', /The body is nested more than 1000 levels deep/);
  assert.equal(read(deep, { 'x-goog-pubsub-message-id': '42' }).data.toString(), deep);
});
