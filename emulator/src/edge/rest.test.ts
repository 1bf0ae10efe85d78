import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { after, before, test } from 'node:test';
import { startPubsub } from '../pubsub/index.ts';
import { SERVICES } from '../services.ts';
import { startStack } from '../stack/stack.ts';
import type { Stack } from '../stack/stack-types.ts';
import { definitionOf } from './protos.ts';
import { createRouter } from './rest-routes.ts';

let stack: Stack;
before(async () => {
  stack = await startStack();
});
after(() => stack.close());

const DOCUMENTS = 'projects/p/databases/(default)/documents';

async function ask(address: string, method: string, path: string, body?: object) {
  const response = await fetch(`http://${address}${path}`, {
    method,
    ...(body && { body: JSON.stringify(body) }),
  });
  return { status: response.status, body: JSON.parse(await response.text()) };
}
const pubsub = (method: string, path: string, body?: object) =>
  ask(stack.addresses.pubsub, method, `/v1/projects/p/${path}`, body);
const firestore = (method: string, path: string, body?: object) =>
  ask(stack.addresses.firestore, method, `/v1/${DOCUMENTS}${path}`, body);

test('every HTTP binding in the protos routes to its own method', () => {
  for (const definition of SERVICES.map(definitionOf)) {
    const routeOf = createRouter(definition);
    for (const [name, { http, requestStream }] of Object.entries(definition)) {
      for (const { verb, template } of requestStream ? [] : http) {
        const path = template
          .replace(/\{[a-z_.]+=|[{}]/g, '')
          .replace(/(?:\*\/)?\*\*/, 'c/d')
          .replaceAll('*', 'x');
        assert.equal(routeOf(verb, path)?.name, name, `${verb} ${path}`);
      }
    }
  }
});

test('Pub/Sub serves REST and /reset on its gRPC port, like Google’s emulator', async () => {
  assert.equal(await (await fetch(`http://${stack.addresses.pubsub}`)).text(), 'Ok\n');
  await pubsub('PUT', 'topics/orders');
  await pubsub('PUT', 'subscriptions/billing', { topic: 'projects/p/topics/orders' });
  const update = { subscription: { ackDeadlineSeconds: 30 }, updateMask: 'ackDeadlineSeconds' };
  assert.equal((await pubsub('PATCH', 'subscriptions/billing', update)).body.ackDeadlineSeconds, 30);
  assert.equal(
    (await pubsub('GET', 'topics/orders:getIamPolicy?options.requestedPolicyVersion=3')).status,
    200,
  );
  await pubsub('POST', 'topics/orders:publish', { messages: [{ data: 'AAE=' }] });
  const { body } = await pubsub('POST', 'subscriptions/billing:pull', { maxMessages: 1 });
  assert.equal(body.receivedMessages[0].message.data, 'AAE=');
  await ask(stack.addresses.pubsub, 'POST', '/reset');
  assert.deepEqual(await pubsub('GET', 'topics'), { status: 200, body: {} });
});

test('Firestore REST round-trips every value type, including default values', async () => {
  const fields = {
    none: { nullValue: null },
    no: { booleanValue: false },
    zero: { integerValue: '0' },
    largest: { integerValue: '9223372036854775807' },
    nan: { doubleValue: 'NaN' },
    empty: { stringValue: '' },
    at: { timestampValue: '2030-01-31T08:00:00.000001Z' },
    list: { arrayValue: { values: [{ mapValue: { fields: { a_b: { bytesValue: 'AA==' } } } }] } },
  };
  await firestore('POST', '/rooms/r/seats?documentId=a:b', { fields });
  assert.deepEqual((await firestore('GET', '/rooms/r/seats/a:b')).body.fields, fields);
  const listed = await firestore(
    'GET',
    '/rooms/r/seats?mask.fieldPaths=no&mask.fieldPaths=zero&showMissing=true',
  );
  assert.deepEqual(listed.body.documents[0].fields, { no: fields.no, zero: fields.zero });
});

test("runQuery returns a JSON array, and the emulator's DELETE path empties the database", async () => {
  for (const id of ['a', 'b']) await firestore('PATCH', `/users/${id}`, {});
  const structuredQuery = { from: [{ collectionId: 'users' }], limit: 1 };
  const { body } = await firestore('POST', ':runQuery', {
    structuredQuery,
    explainOptions: { analyze: true },
  });
  assert.equal(body[0].document.name, `${DOCUMENTS}/users/a`);
  assert.deepEqual(body[1].explainMetrics.planSummary.indexesUsed, [
    { query_scope: 'Collection', properties: '(__name__ ASC)' },
  ]);
  await ask(stack.addresses.firestore, 'DELETE', `/emulator/v1/${DOCUMENTS}`);
  assert.equal((await firestore('GET', '/users/a')).status, 404);
});

test('REST rejects two members of a oneof, and an integer that exceeds 64 bits', async () => {
  for (const a of [{ stringValue: '', booleanValue: true }, { integerValue: '9223372036854775808' }]) {
    assert.equal((await firestore('PATCH', '/users/c', { fields: { a } })).status, 400);
  }
});

test('a connection that sends no bytes does not block the server from closing', async () => {
  const server = await startPubsub();
  const silent = connect(server.port, '127.0.0.1').resume();
  await once(silent, 'connect');
  await ask(server.address, 'GET', '/v1/projects/p/topics');
  await Promise.all([server.close(), once(silent, 'close')]);
});

test('a question mark inside a query parameter is kept in its value', async () => {
  for (const [i, address] of [stack.addresses.firestore, new URL(stack.addresses.control).host].entries()) {
    const { body } = await ask(address, 'POST', `/v1/${DOCUMENTS}/asked?documentId=why?${i}`, {});
    assert.equal(body.name, `${DOCUMENTS}/asked/why?${i}`);
  }
});

test('the system parameter $.xgafv is accepted and ignored', async () => {
  assert.equal((await pubsub('GET', 'topics?$.xgafv=2')).status, 200);
});

test('a REST pull accepts a quoted boolean, as in Google’s guide', async () => {
  await pubsub('PUT', 'topics/quoted');
  await pubsub('PUT', 'subscriptions/quoted', { topic: 'projects/p/topics/quoted' });
  await pubsub('POST', 'topics/quoted:publish', { messages: [{ data: 'AAE=' }] });
  const request = { returnImmediately: 'false', maxMessages: '1' };
  assert.equal((await pubsub('POST', 'subscriptions/quoted:pull', request)).status, 200);
});
