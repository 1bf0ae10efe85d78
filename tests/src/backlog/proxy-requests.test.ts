/** What the endpoint receives after a message has passed the real stages. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deployProxy, PROXIED } from './proxy.ts';

const TRACEPARENT = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;

/** Returns the calls for one message whose first attempt fails. */
async function callsFor(attributes, entry = PROXIED) {
  const proxy = deployProxy({ entry, respond: ({ deliveryAttempt }) => (deliveryAttempt === 1 ? 400 : 204) });
  proxy.publish('{"id":7}', attributes);
  await proxy.clock.advance(150_000);
  return proxy.calls;
}

const OWN = { colour: 'grün' };
const NUMBERED = { sequenceKey: 'a', sequence: '1' };
for (const [name, [published, received, seconds, entry]] of Object.entries({
  plain: [{}, {}, 0],
  identified: [{ dedupId: 'order-7' }, { dedupId: 'order-7' }, 0],
  numbered: [NUMBERED, NUMBERED, 0],
  delayed: [{ delay: '60' }, {}, 60],
  scheduled: [{ delay: '60', scheduleKey: 'cart' }, {}, 60],
  selected: [{}, {}, 0, { ...PROXIED, select: { dedupId: 'body:/id' } }],
  debounced: [{}, {}, 0, { once: true, debounce: { key: 'body:/id', wait: '30s', maxWait: '1m' } }],
  expiring: [{}, {}, 0, { ...PROXIED, expire: { after: '1h' } }],
}))
  test(`a ${name} message keeps its ID, time and the publisher's attributes on a retry`, async () => {
    const [first, second, ...more] = await callsFor({ ...OWN, ...published }, entry);
    assert.deepEqual([second.message, second.headers, more], [first.message, first.headers, []]);
    assert.deepEqual(first.message.attributes, { ...OWN, ...received });
    assert.equal(Date.parse(first.message.publishTime), Date.UTC(2030, 0, 1, 0, 0, seconds));
    assert.equal(first.message.messageId, (await callsFor({}))[0].headers['ce-id']);
    assert.match(second.subscription, /\/subscriptions\/reader$/);
  });

test('a request names the toolkit in its User-Agent', async () => {
  assert.equal((await callsFor({}))[0].headers['user-agent'], 'pubsub-guarantees-proxy');
});

test('each recurrence has its own ID and key', async () => {
  const calls = await callsFor({ scheduleKey: 'tick', scheduleCron: '* * * * *' });
  for (const header of ['ce-id', 'ce-time', 'idempotency-key']) {
    const values = calls.map(({ headers }) => headers[header]);
    assert.deepEqual(
      values.map((value) => values.indexOf(value)),
      [0, 0, 2, 2],
    );
  }
  for (const { message } of calls) assert.deepEqual(message.attributes, {});
});

test("a republished message has Pub/Sub's schema attributes", async () => {
  const [{ message }] = await callsFor({ sourceSchemaName: 'orders', sourceSchemaEncoding: 'BINARY' });
  assert.deepEqual(message.attributes, {
    googclient_schemaname: 'orders',
    googclient_schemaencoding: 'BINARY',
  });
});

test('a valid traceparent becomes a header', async () => {
  const calls = await callsFor({ traceparent: TRACEPARENT });
  assert.deepEqual(
    calls.map(({ headers }) => headers.traceparent),
    [TRACEPARENT, TRACEPARENT],
  );
});

test('no other text of an attribute reaches a header', async () => {
  const text = '1\r\nx-injected: 1';
  for (const traceparent of [`${TRACEPARENT}${text}`, `01${TRACEPARENT.slice(2)}-injected`]) {
    const calls = await callsFor({
      traceparent,
      tracestate: text,
      dedupId: text,
      originMessageId: text,
      host: text,
    });
    assert.equal(calls.length, 2);
    assert.doesNotMatch(JSON.stringify(calls.map(({ headers }) => headers)), /injected/);
  }
});
