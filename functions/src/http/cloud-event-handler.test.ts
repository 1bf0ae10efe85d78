/** Tests the library's `cloudEventHandler` in the Functions Framework, over real sockets. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { cloudEvent } from '@google-cloud/functions-framework';
import { getTestServer } from '@google-cloud/functions-framework/testing';
import {
  ack,
  compose,
  guarded,
  type Handler,
  jsonLog,
  type Message,
  PermanentError,
  retry,
  silent,
} from 'pubsub-guarantees';
import { dedup } from 'pubsub-guarantees/dedup';
import { cloudEventHandler, cloudEventOf, deliver } from 'pubsub-guarantees/receive';
import { memoryClaims, memoryPublisher } from 'pubsub-guarantees/testing';
import { startFirestore, systemClock } from 'pubsub-guarantees-emulator';
import { newestChange } from '../../../examples/projects/firebase/src/newest.ts';

const time = '2024-05-01T10:00:00.000Z';

const published = (topic: string, subscription: string) => ({
  id: crypto.randomUUID(),
  type: 'google.cloud.pubsub.topic.v1.messagePublished',
  source: `//pubsub.googleapis.com/projects/p/topics/${topic}`,
  data: { message: { messageId: '7', data: btoa('order'), publishTime: time }, subscription },
});

const uploaded = (bucket: string, id: string) => ({
  id,
  type: 'google.cloud.storage.object.v1.finalized',
  source: `//storage.googleapis.com/projects/_/buckets/${bucket}`,
  subject: 'objects/a.png',
  time,
  data: { name: 'a.png' },
});

/**
 * Serves the handler in the Functions Framework. Returns its log lines and `send`, which posts a CloudEvent in binary
 * mode, as Eventarc does.
 */
async function serve(t: TestContext, consumer: string, handler: Handler) {
  const lines: string[] = [];
  cloudEvent(consumer, cloudEventHandler(handler, { consumer, log: jsonLog((line) => lines.push(line)) }));
  const server = getTestServer(consumer);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => void server.close());
  const send = async ({ data, ...fields }: Readonly<{ data: object }>): Promise<number> => {
    const isBytes = data instanceof Uint8Array;
    const headers = {
      ...Object.fromEntries(Object.entries(fields).map(([name, value]) => [`ce-${name}`, String(value)])),
      'ce-specversion': '1.0',
      'content-type': isBytes ? 'application/protobuf' : 'application/json',
      connection: 'close',
    };
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    const response = await fetch(url, {
      method: 'POST',
      headers,
      body: isBytes ? data : JSON.stringify(data),
    });
    await response.text();
    return response.status;
  };
  return { send, lines };
}

function recorder() {
  const seen: Message[] = [];
  return { seen, handler: compose(async (message) => (seen.push(message), ack()), [dedup(memoryClaims())]) };
}

test('cloudEventHandler handles a message once per function and topic, even if the trigger is recreated', async (t) => {
  const { seen, handler } = recorder();
  const [book, mail] = [await serve(t, 'book', handler), await serve(t, 'mail', handler)];
  assert.equal(await book.send(published('orders', 'eventarc-1')), 204);
  assert.equal(await book.send(published('orders', 'eventarc-2')), 204);
  assert.deepEqual(
    seen.map(({ id, data }) => `${id} ${data.toString()}`),
    ['7 order'],
  );
  await mail.send(published('orders', 'eventarc-3'));
  await book.send(published('refunds', 'eventarc-4'));
  assert.equal(seen.length, 3);
});

test('non-Pub/Sub events are deduplicated by source and ID, and cloudEventOf returns the original', async (t) => {
  const { seen, handler } = recorder();
  const { send } = await serve(t, 'resize', handler);
  const protobuf = { ...uploaded('a', '2'), data: Buffer.from([0xff, 0]) };
  for (const event of [uploaded('a', '1'), uploaded('a', '1'), uploaded('b', '1'), protobuf, protobuf]) {
    assert.equal(await send(event), 204);
  }
  const json = Buffer.from('{"name":"a.png"}');
  assert.deepEqual(
    seen.map(({ data }) => data),
    [json, json, protobuf.data],
  );
  const event = cloudEventOf({ ...seen[0]! });
  assert.deepEqual([event.subject, event.time, event.data], ['objects/a.png', time, { name: 'a.png' }]);
  assert.deepEqual(seen[0]?.publishTime, new Date(time));
});

test('cloudEventHandler returns 500 for a failed handler and logs advice to set retry: true', async (t) => {
  const printed = t.mock.method(console, 'error', () => {});
  const failures: Record<string, Handler> = {
    throws: () => Promise.reject(new Error('down')),
    retries: async () => retry(new Error('down')),
    'has-no-dead-letter-topic': () => Promise.reject(new PermanentError('BAD_ORDER', 'no total')),
    'returns-nothing': async () => undefined as never,
  };
  for (const [name, handler] of Object.entries(failures)) {
    const { send, lines } = await serve(t, name, handler);
    assert.equal(await send(published('orders', 's')), 500, name);
    assert.match(lines.join(), /"messageId":"7"/);
    assert.match(String(printed.mock.calls.at(-1)?.arguments[0]), new RegExp(`${name} failed.*retry: true`));
  }
});

test("a dead-lettered event is acknowledged, and its dead letter has the event's subject", async (t) => {
  const publisher = memoryPublisher();
  const fail: Handler = () => Promise.reject(new PermanentError('BAD_IMAGE', 'not a PNG'));
  const { send } = await serve(t, 'thumbnail', guarded(fail, { publisher, deadLetterTopic: 'dead' }));
  assert.equal(await send(uploaded('a', '1')), 204);
  assert.deepEqual(
    publisher.published.map(({ attributes }) => attributes['ce-subject']),
    ['objects/a.png'],
  );
});

test('a repeated CloudEvent is deduplicated even if its Firestore snapshot has a different read time', async () => {
  class Snapshot {
    readonly readTime = crypto.randomUUID();
  }
  const { seen, handler } = recorder();
  const run = cloudEventHandler(handler, { consumer: 'audit', log: silent });
  await run({ ...uploaded('a', '1'), data: new Snapshot() });
  await run({ ...uploaded('a', '1'), data: new Snapshot() });
  assert.equal(seen.length, 1);
});

test('an event without a subject or time keeps its data, even a string or an object without a prototype', async () => {
  const { seen, handler } = recorder();
  const run = cloudEventHandler(handler, { consumer: 'audit', log: silent });
  await run({ id: '1', source: 'shop', type: 'note', data: 'Łódź' });
  await run({ id: '2', source: 'shop', type: 'note', data: { __proto__: null, total: 7 } });
  assert.deepEqual(
    seen.map(({ data }) => data.toString()),
    ['Łódź', '{"total":7}'],
  );
  assert.deepEqual(seen[0]?.attributes, { 'ce-id': '1', 'ce-source': 'shop', 'ce-type': 'note' });
});

test('the Firebase recipe keeps a document deleted when older changes arrive late', async (t) => {
  const server = await startFirestore({ clock: systemClock() });
  const firestore = new Firestore({ projectId: 'demo', host: server.address, ssl: false });
  t.after(() => firestore.terminate().then(() => server.close()));
  const handled: string[] = [];
  const record: Handler = async (message) => (handled.push(message.id), ack());
  const { send } = await serve(t, 'prices', compose(record, [newestChange(firestore)]));
  // All changes happen within one millisecond.
  const changes = [
    ['a', 'updated', '000002'],
    ['a', 'created', '000001'],
    ['b', 'created', '000001'],
    ['a', 'deleted', '000004'],
    ['a', 'updated', '000003'],
    ['a', 'deleted', '000004'],
    ['a', 'created', '000005'],
  ];
  for (const [document, change, microseconds] of changes) {
    const event = {
      id: `${document} ${change} ${Number(microseconds)}`,
      type: 'google.cloud.firestore.document.v1.written',
      source: '//firestore.googleapis.com/projects/demo/databases/(default)',
      subject: `documents/products/${document}`,
      time: `2024-05-01T10:00:00.${microseconds}Z`,
      // A protobuf-encoded DocumentEventData. A delete has only an empty `old_value` field, and other changes have only
      // an empty `value` field.
      data: Uint8Array.of(change === 'deleted' ? 0x12 : 0x0a, 0),
    };
    assert.equal(await send(event), 204);
  }
  assert.deepEqual(handled, ['a updated 2', 'b created 1', 'a deleted 4', 'a created 5']);
});

test('cloudEventHandler rejects a bare message, and deliver rejects a CloudEvent', async () => {
  const { seen, handler } = recorder();
  const event = published('orders', 's');
  const options = { consumer: 'book', handlerTimeout: '50s', log: silent } as const;
  await assert.rejects(cloudEventHandler(handler, options)(event.data.message as never), {
    code: 'INVALID_BODY',
  });
  for (const wrong of [event, event.data, event.data.message]) {
    await assert.rejects(deliver(handler, wrong as never, options), {
      code: 'INVALID_OPTION',
      message: /cloudEventHandler/,
    });
  }
  assert.deepEqual(seen, []);
});
