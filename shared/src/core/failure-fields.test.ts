import assert from 'node:assert/strict';
import test from 'node:test';
import { countsAsAttempt, PermanentError, storeUnavailable, textOf, TransientError } from './errors.ts';
import { failureFields } from './failure-fields.ts';
import { toLogValue } from './log-value.ts';
import { maskSecrets } from './mask-secrets.ts';

const headersOf = (error: unknown) => failureFields(error).stack_trace?.match(/^\S.*/gm);

test('the stack has every cause, but no error of the library and no text of a parser', () => {
  const cause = new AggregateError([new RangeError('a'), new SyntaxError('"SECRET" is not JSON')], 'all');
  cause.cause = cause;
  assert.deepEqual(headersOf(new PermanentError('RETRIES_EXHAUSTED', 'failed', { cause })), [
    'AggregateError: all',
    'Caused by: RangeError: a',
    'Caused by: SyntaxError: ',
  ]);
  assert.deepEqual(headersOf(new PermanentError('NO_ORDER', 'gone')), ['PermanentError: gone']);
  assert.equal(headersOf(storeUnavailable('down', cause)), undefined);
});

test('a long message leaves room for the frames, and a throwing getter costs only the stack', () => {
  assert.match(failureFields(new Error('x'.repeat(20_000))).stack_trace ?? '', /failure-fields\.test\.ts/);
  const error = Object.defineProperty(new Error('a'), 'stack', { get: () => assert.fail() });
  assert.deepEqual(failureFields(error), { code: 'Error', error: 'a' });
});

for (const text of [
  'postgres://app:SECRET@db/shop and redis://:SECRET@cache',
  'postgres://app@shop.iam:SECRET@SECRET@db/shop',
  'amqp://app:SECRET/SECRET@broker',
  'postgres://db/shop?user=app&password=SECRET',
  'https://api/?key=SECRET&api_key=SECRET&access_token=SECRET&X-Goog-Signature=SECRET',
  '{"Authorization":"Bearer SECRET","x-api-key":"SECRET"}',
  'request to http://127.0.0.1:80/bot17:SECRET/sendMessage failed, reason: socket hang up',
  'POST "https://hooks.example/services/SECRET?SECRET#SECRET" and wss://feed.example?id=SECRET',
  'https://SECRET@git.example/ and https://SECRET:SECRET/SECRET@api.example/SECRET',
  'https://cloud.google.com.example/SECRET and https://chat.googleapis.com/SECRET',
  'Failed to parse URL from api.example/SECRET',
  `{ authorization: 'Bot SECRET', 'X-Auth-Token': 'SECRET', cookie: 'a=SECRET; b=SECRET' }`,
  'Authorization: Bearer SECRET, PRIVATE-TOKEN: SECRET0123456789',
  'Headers.append: "Bearer SECRET\nSECRET" is an invalid header value.',
  'Bearer SECRET\nSECRET is not a legal HTTP header value',
  'Metadata string value "SECRET\n" contains illegal characters',
  'Failed query: select $1\nparams: SECRET\n    at SECRET',
  'Invalid `prisma.a.create()` invocation in\na.ts:1\n\n→ 1 a.create({\n  id: "SECRET"\n})\n\nUnknown argument',
  'invalid input syntax for type uuid: "a"SECRET"',
  'value "SECRET" is out of range for type integer',
  'Key (id)=(SECRET) already exists.',
  'E11000 duplicate key error index: id dup key: { id: "SECRET" }',
]) {
  test(`masks ${JSON.stringify(text)}, also in a wrapper, and keeps the cause`, () => {
    const error = new Error(text, { cause: new Error('the reason') });
    for (const thrown of [error, new Error(`No: ${text}`, { cause: error }), new Error(textOf(error))]) {
      assert.doesNotMatch(JSON.stringify(failureFields(thrown)), /SECRET/);
      assert.match(textOf(thrown), /the reason$/);
    }
  });
}

test('a masked URL keeps its origin and the rest of its sentence', () => {
  const masked = 'GET (https://api.example:8443/[masked]): timeout';
  assert.equal(maskSecrets('GET (https://api.example:8443/hooks/abc?id=1): timeout'), masked);
  assert.equal(maskSecrets(masked), masked);
});

test('a log field that is only a URL keeps its path, unlike the text of an error', () => {
  const url = 'https://shop.example/orders/17?token=SECRET';
  assert.deepEqual(toLogValue({ url, text: `${url} failed`, error: new Error(url) }), {
    url: 'https://shop.example/orders/17?token=[masked]',
    text: 'https://shop.example/[masked] failed',
    error: 'https://shop.example/[masked]',
  });
});

test('leaves text without a secret unchanged', () => {
  for (const text of [
    'http://localhost:8080/ and http://[::1]:80.',
    'Create it here: https://console.firebase.google.com/v1/r/project/shop/firestore/indexes?create_composite=Ck1',
    'gs://bucket/a.txt?sortKey=name&tokens=3',
    'Failed authorization: the user has no role',
    'Invalid idempotency-key: too long',
    'file:///C:/app/node_modules/@scope/a.js:1:2',
    'postgres://app@db:5432/shop',
    'invalid\nparams: page',
  ])
    assert.equal(maskSecrets(text), text);
});

test("a user's error with the proxy's code keeps its stack and uses an attempt", () => {
  const error = new TransientError('ENDPOINT_UNAVAILABLE', 'The supplier is down.');
  assert.match(failureFields(error).stack_trace, /failure-fields\.test\.ts/);
  assert.ok(countsAsAttempt(error));
});
