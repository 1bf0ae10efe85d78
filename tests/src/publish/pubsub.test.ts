import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import test, { type TestContext } from 'node:test';
import { protos, PubSub, type v1 } from '@google-cloud/pubsub';
import { type handleUnaryCall, Server, ServerCredentials } from '@grpc/grpc-js';
import { startPubsub, systemClock, until } from 'pubsub-guarantees-emulator';
import { turnsDuring } from '../../../emulator/src/cpu-time.ts';
import { codeOf } from '#shared/core/errors.ts';
import type { Attributes, OutgoingMessage } from '#shared/core/message.ts';
import {
  pubsubClient,
  pubsubPublisher,
  type PubsubPublisher,
  type PubsubPublisherOptions,
} from '#shared/publish/pubsub.ts';
import { publishError } from '#shared/publish/pubsub-errors.ts';
import { refusal } from '#shared/fixtures/option-error.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';

const { PublishRequest, PublishResponse } = protos.google.pubsub.v1;
type Request = protos.google.pubsub.v1.PublishRequest;
type Handle = handleUnaryCall<Request, string[]>;

// Disables the client's probe for Google's metadata server, which would log a warning.
process.env['METADATA_SERVER_DETECTION'] = 'none';

const BIN = Buffer.from('AP/+gMMo', 'base64');
const out = (data: string | Buffer, attributes: Attributes = {}, orderingKey?: string): OutgoingMessage => ({
  topic: 'topic-1',
  data: Buffer.from(data),
  attributes,
  ...(orderingKey !== undefined && { orderingKey }),
});
const texts = (request: Request | undefined): string =>
  (request?.messages ?? []).map(({ data }) => Buffer.from(data as Uint8Array).toString()).join(' ');

/** The local Pub/Sub server with one topic and one subscription. */
async function setUp(t: TestContext, options?: PubsubPublisherOptions) {
  const server = await startPubsub({ clock: systemClock() });
  const client = new PubSub({ apiEndpoint: server.address, projectId: 'test-project' });
  const publisher = pubsubPublisher(client, options);
  const subscriber = await v1Subscriber(client);
  t.after(async () => {
    await publisher.close();
    await subscriber.close();
    await client.close();
    await server.close();
  });
  await client.createTopic('topic-1');
  await client.createSubscription('topic-1', 'sub-1', { enableMessageOrdering: true });
  const pull = async (maxMessages = 100): Promise<protos.google.pubsub.v1.IPubsubMessage[]> => {
    const subscription = 'projects/test-project/subscriptions/sub-1';
    const [{ receivedMessages }] = await subscriber.pull({ subscription, maxMessages });
    return (receivedMessages ?? []).map(({ message }) => message ?? {});
  };
  return { client, publisher, pull };
}

async function v1Subscriber(client: PubSub): Promise<v1.SubscriberClient> {
  const pubsub = await import('@google-cloud/pubsub');
  const config = await client.getClientConfig();
  return new pubsub.v1.SubscriberClient(config as ConstructorParameters<typeof v1.SubscriberClient>[0]);
}

/** Starts a fake Publisher server that responds with `handle`. */
async function fake(t: TestContext, handle: Handle, options: PubsubPublisherOptions = {}) {
  const requests: Request[] = [];
  const server = new Server();
  const definition = {
    publish: {
      path: '/google.pubsub.v1.Publisher/Publish',
      requestStream: false as const,
      responseStream: false as const,
      requestSerialize: (request: Request) => Buffer.from(PublishRequest.encode(request).finish()),
      requestDeserialize: (bytes: Buffer) => PublishRequest.decode(bytes),
      responseSerialize: (messageIds: string[]) =>
        Buffer.from(PublishResponse.encode({ messageIds }).finish()),
      responseDeserialize: (bytes: Buffer) => PublishResponse.decode(bytes).messageIds,
    },
  };
  const publish: Handle = (call, answer) => {
    requests.push(call.request);
    handle(call, answer);
  };
  server.addService(definition, { publish });
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  const client = new PubSub({ apiEndpoint: `127.0.0.1:${port}`, projectId: 'test-project' });
  const publisher = pubsubPublisher(client, options);
  t.after(async () => {
    await publisher.close();
    await client.close();
    server.forceShutdown();
  });
  return { publisher, requests };
}
const confirm: Handle = (call, answer) =>
  answer(
    null,
    call.request.messages.map((_, index) => `id-${index}`),
  );
const failWith =
  (code: number): Handle =>
  (_, answer) =>
    answer({ code, details: `status ${code}` });

test('B25: bytes, attributes and ordering key arrive as they were sent', async (t) => {
  const { publisher, pull } = await setUp(t);
  const odd = '{"template":"{{projectId}}","__proto__":"x","hasOwnProperty":"y","empty":""}';
  const attributes = { ...(JSON.parse(odd) as Attributes), name: 'Łódź 日本 🚀' };
  const id = await publisher.publish(out(BIN, attributes, 'k1'));
  const [received] = await pull();
  assert.equal(received?.messageId, id);
  assert.equal(Buffer.from(received.data as Uint8Array).toString('base64'), 'AP/+gMMo');
  const entries = Object.entries(received.attributes ?? {});
  assert.deepEqual(new Map(entries), new Map(Object.entries(attributes)));
  assert.equal(received.orderingKey, 'k1');
});

test('B02: a message with attributes and no data is published', async (t) => {
  const { publisher, pull } = await setUp(t);
  await publisher.publish(out('', { type: 'ping' }, ''));
  const [received] = await pull();
  assert.equal(received?.data?.length, 0);
  assert.deepEqual({ ...received?.attributes }, { type: 'ping' });
  assert.equal(received?.orderingKey, '');
});

test('publish accepts a full topic resource name', async (t) => {
  const { publisher, pull } = await setUp(t);
  await publisher.publish({ ...out('a'), topic: 'projects/test-project/topics/topic-1' });
  assert.equal((await pull()).length, 1);
});

test('publishing to a missing topic fails with the transient error TOPIC_NOT_FOUND', async (t) => {
  const { publisher } = await setUp(t);
  const refused = publisher.publish({ ...out('a'), topic: 'topic-2' });
  await assert.rejects(refused, { name: 'TransientError', code: 'TOPIC_NOT_FOUND' });
});

test('250 concurrent messages with one ordering key arrive in order', async (t) => {
  const { publisher, pull } = await setUp(t);
  await Promise.all(
    Array.from({ length: 250 }, (_, index) => publisher.publish(out(String(index), {}, 'k1'))),
  );
  const received = (await pull(250)).map(({ data }) => Number(Buffer.from(data as Uint8Array).toString()));
  assert.deepEqual(
    received,
    Array.from({ length: 250 }, (_, index) => index),
  );
});

test('B27: an oversized, empty or invalid message is rejected without a request', async (t) => {
  const { publisher, requests } = await fake(t, confirm, { maxBytes: 100 });
  await assert.rejects(publisher.publish(out('x'.repeat(101))), { code: 'LIMIT_EXCEEDED' });
  await assert.rejects(publisher.publish(out('x', { goog: 'x' })), { code: 'RESERVED_ATTRIBUTE' });
  await assert.rejects(publisher.publish(out('')), { code: 'EMPTY_MESSAGE' });
  assert.equal(requests.length, 0);
});

test('a single publish is sent without delay', async (t) => {
  const { publisher, requests } = await fake(t, confirm);
  await publisher.publish(out('warm'));
  assert.ok((await turnsDuring(() => publisher.publish(out('alone')))) < 500);
  assert.deepEqual(requests.map(texts), ['warm', 'alone']);
});

test('concurrent publishes share one request', async (t) => {
  const { publisher, requests } = await fake(t, confirm);
  await publisher.publish(out('warm'));
  assert.deepEqual(await Promise.all([publisher.publish(out('a')), publisher.publish(out('b'))]), [
    'id-0',
    'id-1',
  ]);
  assert.deepEqual(requests.map(texts), ['warm', 'a b']);
});

test('B10: publish copies the message, so later changes by the caller have no effect', async (t) => {
  const { publisher, requests } = await fake(t, confirm);
  const attributes: Record<string, string> = { a: 'b' };
  const data = Buffer.from('x');
  const message = Object.freeze({ topic: 'topic-1', data, attributes });
  const answer = publisher.publish(message);
  attributes['a'] = 'changed';
  data.write('y');
  await answer;
  assert.deepEqual(attributes, { a: 'changed' });
  assert.equal(texts(requests[0]), 'x');
  assert.deepEqual({ ...requests[0]?.messages[0]?.attributes }, { a: 'b' });
});

test('B10: a publish is retried during a short outage', async (t) => {
  let calls = 0;
  const { publisher, requests } = await fake(t, (call, answer) =>
    (calls += 1) < 3 ? failWith(14)(call, answer) : confirm(call, answer),
  );
  assert.equal(await publisher.publish(out('a', { dedupId: 'd' })), 'id-0');
  assert.deepEqual(requests.map(texts), ['a', 'a', 'a']);
});

test('an invalid message does not fail the other messages in its batch', async (t) => {
  const { publisher } = await fake(t, (call, answer) =>
    texts(call.request).includes('bad') ? failWith(3)(call, answer) : confirm(call, answer),
  );
  for (const key of [undefined, 'k1']) {
    const answers = await Promise.allSettled(
      ['a', 'bad', 'c'].map((text) => publisher.publish(out(text, {}, key))),
    );
    assert.deepEqual(
      answers.map(({ status }) => status),
      ['fulfilled', 'rejected', 'fulfilled'],
    );
  }
});

test('an ordering key accepts new messages after a failed publish', async (t) => {
  let isDown = true;
  const { publisher } = await fake(t, (call, answer) =>
    isDown ? failWith(7)(call, answer) : confirm(call, answer),
  );
  const answers = await Promise.allSettled(['1', '2'].map((text) => publisher.publish(out(text, {}, 'k1'))));
  assert.deepEqual(
    answers.map(({ status }) => status),
    ['rejected', 'rejected'],
  );
  isDown = false;
  assert.equal(await publisher.publish(out('3', {}, 'k1')), 'id-0');
});

test('publish times out with a transient error if the server is down or does not respond', async (t) => {
  const closed = new PubSub({ apiEndpoint: '127.0.0.1:9', projectId: 'test-project' });
  const down = pubsubPublisher(closed, { publishTimeout: '300ms' });
  t.after(() => closed.close());
  const { publisher: silent } = await fake(t, () => {}, { publishTimeout: '300ms' });
  for (const publisher of [down, silent]) {
    const rejects = () => assert.rejects(publisher.publish(out('a', {}, 'k1')), { name: 'TransientError' });
    assert.ok((await turnsDuring(rejects)) < 2_000);
  }
  await down.close();
});

test('B52: close waits for every publish, and may be called twice', async (t) => {
  const answers: (() => void)[] = [];
  const { publisher } = await fake(t, (call, answer) => void answers.push(() => confirm(call, answer)));
  const publishes = ['a', 'b', 'c'].map((text, index) => publisher.publish(out(text, {}, `k${index}`)));
  let closed = false;
  const closing = Promise.all([publisher.close(), publisher.close()]).then(() => (closed = true));
  await until(() => answers.length === 3);
  assert.equal(closed, false);
  for (const answer of answers) answer();
  await closing;
  assert.deepEqual(await Promise.all(publishes), ['id-0', 'id-0', 'id-0']);
  await assert.rejects(publisher.publish(out('d')), { name: 'TransientError', code: 'PUBLISHER_CLOSED' });
});

test('close leaves the caller’s client open', async (t) => {
  const { client, publisher } = await setUp(t);
  await publisher.publish(out('a'));
  await publisher.close();
  assert.equal(client.isOpen, true);
  const again: PubsubPublisher = pubsubPublisher(client);
  await again.publish(out('b'));
  await again.close();
});

test('publishError maps each gRPC status code to a permanent or transient error', () => {
  const kinds = Array.from({ length: 17 }, (_, code) => {
    const { name, code: word } = publishError(Object.assign(new Error('x'), { code }), 't');
    return `${code} ${name} ${word}`;
  });
  assert.deepEqual(
    kinds.filter((kind) => kind.includes('Permanent')),
    [
      '3 PermanentError PUBLISH_REFUSED',

      '11 PermanentError PUBLISH_REFUSED',
    ],
  );
  assert.ok(
    kinds.includes('7 TransientError PUBLISH_DENIED') &&
      kinds.includes('14 TransientError PUBSUB_UNAVAILABLE'),
  );
  assert.equal(publishError({ code: 'ENOTFOUND' }, 't').code, 'PUBSUB_UNAVAILABLE');
  for (const odd of [new Error('no credentials'), 'text', undefined, { code: 'EMINE' }]) {
    assert.equal(publishError(odd, 't').code, 'PUBLISH_FAILED');
  }
});

test('pubsubPublisher rejects invalid options', async (t) => {
  const client = new PubSub({ apiEndpoint: '127.0.0.1:9', projectId: 'test-project' });
  t.after(() => client.close());
  for (const options of [
    { publishTimeout: '0s' },
    { publishTimeout: '1.5s' },
    { batchMessages: 0 },
    { batchMessages: 1_001 },
    { batchDelay: '10s' },
    { batchDelay: '1s', publishTimeout: '1s' },
  ]) {
    assert.throws(
      () => pubsubPublisher(client, options as PubsubPublisherOptions),
      refusal(Object.keys(options)[0] ?? ''),
    );
  }
});

test('pubsubClient connects to an emulator at an IPv6 address', async (t) => {
  const server = await startPubsub({ clock: systemClock() });
  const [host = '', port = ''] = server.address.split(':');
  const relay = createServer((socket) => {
    const other = connect(Number(port), host);
    for (const end of [socket, other]) end.on('error', () => end.destroy());
    socket.pipe(other).pipe(socket);
  });
  const listening = once(relay, 'listening').then(
    () => true,
    () => false,
  );
  relay.listen(0, '::1');
  if (!(await listening)) {
    await server.close();
    return t.skip('this machine has no IPv6 loopback address');
  }
  const own = relay.address() as AddressInfo;
  const client = pubsubClient({ projectId: 'test-project', emulatorHost: `[::1]:${own.port}` });
  const publisher = pubsubPublisher(client, { publishTimeout: '60s' });
  t.after(async () => {
    await publisher.close();
    await client.close();
    relay.close();
    await server.close();
  });
  await client.createTopic('topic-1');
  assert.match(await publisher.publish(out('six')), /^\d+$/);
});

test('pubsubClient rejects an emulatorHost that is not host:port', () => {
  for (const emulatorHost of ['h', '::1:1', '[::1]', 'h:0', 'h:99999', 'http://h:1']) {
    assert.throws(() => pubsubClient({ projectId: 'p', emulatorHost }), refusal('emulatorHost'));
  }
});

test('publishBatch sends one request and returns an ID for each message', async (t) => {
  const { publisher, requests } = await fake(t, confirm);
  const ids = await publisher.publishBatch?.([out('a', {}, 'k'), out('b', {}, 'k')]);
  assert.deepEqual([ids, requests.map(texts)], [['id-0', 'id-1'], ['a b']]);
});

test('publishBatch does not split a rejected request', async (t) => {
  const { publisher, requests } = await fake(t, failWith(3));
  const rejection = { name: 'PermanentError', code: 'PUBLISH_REFUSED' };
  await assert.rejects(async () => publisher.publishBatch?.([out('a'), out('b')]), rejection);
  assert.deepEqual(requests.map(texts), ['a b']);
});

test('publishBatch rejects mixed topics or ordering keys without a request', async (t) => {
  const { publisher, requests } = await fake(t, confirm);
  for (const other of [out('b', {}, 'k'), { ...out('b'), topic: 'topic-2' }]) {
    await assert.rejects(async () => publisher.publishBatch?.([out('a'), other]), {
      code: 'INVALID_MESSAGE',
    });
  }
  assert.equal(requests.length, 0);
});

test('publishBatch fails with PUBLISH_UNCONFIRMED if the response lacks a message ID', async (t) => {
  const { publisher } = await fake(t, (_, answer) => answer(null, ['id-0']));
  await assert.rejects(async () => publisher.publishBatch?.([out('a'), out('b')]), {
    code: 'PUBLISH_UNCONFIRMED',
  });
});

test('publishBatch times out on the injected clock, and close waits for it', async (t) => {
  const clock = virtualClock();
  const { publisher, requests } = await fake(
    t,
    (call, answer) => void clock.after(20_000, () => confirm(call, answer)),
    { clock },
  );
  const events: string[] = [];
  const failed = publisher
    .publishBatch?.([out('a'), out('b')])
    .catch((error: unknown) => events.push(codeOf(error)));
  await until(() => requests.length === 1, 'the request arrives');
  const closed = publisher.close().then(() => events.push('closed'));
  await clock.advance(9_999);
  assert.equal(events.length, 0);
  await clock.advance(10_001);
  await Promise.all([failed, closed]);
  assert.deepEqual(events, ['PUBLISH_TIMEOUT', 'closed']);
});
