/** The OpenTelemetry SDK with Google's clients against `pubsub-guarantees dev`. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { trace } from '@opentelemetry/api';
import { outgoing } from 'pubsub-guarantees';
import { defineSaga } from 'pubsub-guarantees/app';
import { outbox, relay } from 'pubsub-guarantees/outbox';
import { firestoreOutbox } from 'pubsub-guarantees/outbox/firestore';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { until } from 'pubsub-guarantees-emulator';
import { registerSdk } from '../telemetry/sdk.ts';
import { open, settled, startSuite } from './suite.ts';

const { dev, pubsub } = await startSuite(`subscribers:
  orders: { topic: orders, once: true, later: true }
  fulfil: { topic: fulfil, later: true }
  stock: { topic: stock }
  payments: { topic: payments }
  plain: { topic: plain }
`);
const sdk = registerSdk();
after(() => sdk.close());

const inRequest = (work: () => Promise<unknown>): Promise<string> =>
  trace.getTracer('shop').startActiveSpan('request', async (span) => {
    await work();
    span.end();
    return span.spanContext().traceId;
  });

test('one trace covers a request, the outbox, a delay, a subscriber and a saga, with no other spans', async (t) => {
  const app = open(t);
  const definition = defineSaga<number>('fulfil', { version: 1 })
    .compensable('reserve', { topic: 'stock', do: (id) => id, undo: (id) => id })
    .pivot('charge', { topic: 'payments', do: (id) => id });
  const saga = app.saga(definition, { reserve: { do() {}, undo() {} }, charge: { call() {} } });
  app.subscribe('orders', () => saga.start('order-1', 1));
  const firestore = new Firestore({ projectId: 'demo-project' });
  const publisher = pubsubPublisher(pubsub);
  const store = firestoreOutbox(firestore);
  const stop = new AbortController();
  // The relay runs outside the request, so it can get the trace context only from the outbox row.
  const relaying = relay(store, publisher, { interval: '100ms' }).run(stop.signal);
  t.after(async () => {
    stop.abort();
    await relaying;
    await Promise.all([publisher.close(), firestore.terminate()]);
  });

  const order = outgoing('orders', { data: '1', delay: '1h' });
  const traceId = await inRequest(() => firestore.runTransaction((tx) => outbox(store).send(tx, order)));
  await settled(1);
  await dev.advance('1h');
  const names = (): readonly string[] => sdk.spans().map(({ name }) => name);
  await until(
    () => names().filter((name) => name === 'saga fulfil reply').length >= 2,
    () => names().join(),
  );
  await app.close();

  const expected = ['request', 'later', 'once', 'saga fulfil start', 'step reserve do', 'step charge do'];
  for (const name of expected) assert.ok(names().includes(name), `${name} is not in ${names().join()}`);
  const outside = sdk.spans().filter((span) => span.spanContext().traceId !== traceId);
  assert.deepEqual(
    outside.map(({ name }) => name),
    [],
  );
});

test('publish adds a traceparent unless the message has its own or is near the attribute limit', async (t) => {
  const app = open(t);
  const received = new Map<unknown, string | undefined>();
  app.subscribe('plain', (message) => received.set(message.json(), message.attributes['traceparent']));
  const own = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
  const full = Object.fromEntries(Array.from({ length: 94 }, (_, index) => [`a${index}`, 'x']));
  const traceId = await inRequest(async () => {
    await app.publish('plain', 'traced');
    await app.publish('plain', 'own', { attributes: { traceparent: own } });
    await app.publish('plain', 'full', { attributes: full });
    await assert.rejects(app.publish('plain', undefined), { code: 'EMPTY_MESSAGE' });
  });
  await until(() => received.size === 3);
  assert.equal(received.get('traced')?.split('-')[1], traceId);
  assert.deepEqual([received.get('own'), received.get('full')], [own, undefined]);
});

test('a message republished in another trace is a duplicate, not a conflict', async (t) => {
  const app = open(t);
  const seen: unknown[] = [];
  app.subscribe('orders', (message) => seen.push(message.json()));
  for (let repeat = 0; repeat < 2; repeat += 1) {
    await inRequest(() => app.publish('orders', 'repeated', { dedupId: 'repeated' }));
  }
  await until(() => sdk.spans().some((span) => span.attributes['pubsub_guarantees.reason'] === 'duplicate'));
  assert.deepEqual([seen, app.problems], [['repeated'], []]);
});
