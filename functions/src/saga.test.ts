import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { Firestore, type Transaction } from '@google-cloud/firestore';
import { ack, contextFor, type OutgoingMessage, silent, TransientError } from 'pubsub-guarantees';
import type { InboxStore } from 'pubsub-guarantees/dedup';
import { defineSaga, type SagaStore } from 'pubsub-guarantees/sagas';
import { memoryInbox, memorySagas, memoryTasks, virtualClock } from 'pubsub-guarantees/testing';
import type { Ports } from './clients/index.ts';
import { readConfig } from './config/index.ts';
import { createPipeline } from './pipelines.ts';
import { sagaPorts } from './clients/saga.ts';

const ENVIRONMENT = {
  GOOGLE_CLOUD_PROJECT: 'p',
  DEAD_LETTER_TOPIC: 'dead',
  SAGA_TOPIC: 'saga',
  SAGA_MODULE: 'sagas.js',
  DELAY_QUEUE: 'later',
  TASKS_LOCATION: 'us-central1',
};

test("the saga function's config has a saga topic, a module and an outbox, but no target topic", () => {
  const config = readConfig(ENVIRONMENT, 'saga');
  assert.deepEqual(config.saga, { topic: 'projects/p/topics/saga', module: 'sagas.js' });
  assert.equal(config.targetTopic, undefined);
  assert.deepEqual(config.outbox, { isOn: true });
  assert.equal(config.delay?.topic, 'projects/p/topics/saga');
  assert.deepEqual(config.dedup, {
    lease: '30s',
    retention: '8d',
    onConflict: 'deadLetter',
    onStoreUnavailable: 'retry',
  });
  assert.equal(
    readConfig({ ...ENVIRONMENT, TARGET_TOPIC: 'out', SOURCE_TOPIC: 'source' }, 'pipeline').saga,
    undefined,
  );
});

test('the saga function rejects missing and unsupported variables', () => {
  const wrong: readonly (readonly [Readonly<Record<string, string>>, RegExp])[] = [
    [{ SAGA_TOPIC: '' }, /^SAGA_TOPIC is not set\. Expected: /],
    [{ SAGA_MODULE: '' }, /^SAGA_MODULE is not set\. Expected: a file whose default export/],
    [{ DELAY_QUEUE: '' }, /^DELAY_QUEUE is not set\. Expected: /],
    [{ TARGET_TOPIC: 'out' }, /^TARGET_TOPIC is "out"\. Expected: no value in a saga function/],
    [{ DEDUP_STORE: 'redis' }, /^DEDUP_STORE is "redis"\. Expected: firestore\.$/],
    [{ DEDUP_ON_CONFLICT: 'process' }, /^DEDUP_ON_CONFLICT is "process"\. Expected: deadLetter or ack\.$/],
    [
      { DEDUP_ON_STORE_UNAVAILABLE: 'process' },
      /^DEDUP_ON_STORE_UNAVAILABLE is "process"\. Expected: retry\.$/,
    ],
    [{ OUTBOX: 'off' }, /^OUTBOX is "off"\. Expected: on\.$/],
    [
      { WAKE_QUEUE: 'wake' },
      /^WAKE_QUEUE is "wake"\. Expected: no value, except in a fifo or pipeline function\.$/,
    ],
    [{ SAGA_TOPIC: 'dead' }, /^SAGA_TOPIC is .*\. Expected: a different topic from DEAD_LETTER_TOPIC\.$/],
  ];
  for (const [variables, message] of wrong)
    assert.throws(() => readConfig({ ...ENVIRONMENT, ...variables }, 'saga'), { message });
});

async function moduleOf(t: TestContext, text: string): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'saga-module-'));
  t.after(() => rm(folder, { recursive: true }));
  const file = join(folder, 'sagas.mjs');
  await writeFile(file, text);
  return file;
}

test('sagaPorts rejects a SAGA_MODULE that is missing or exports no list of sagas', async (t) => {
  const config = readConfig(ENVIRONMENT, 'saga');
  const load = (module: string) =>
    sagaPorts(
      config,
      { topic: 'saga', module },
      () => Promise.reject(new Error('not asked')),
      virtualClock(),
    );
  await assert.rejects(load('/nowhere/sagas.js'), {
    name: 'ConfigError',
    message: /^SAGA_MODULE is "\/nowhere\/sagas\.js", which cannot be loaded: .*\. Expected: a file whose/,
  });
  for (const text of ['export const sagas = [];', 'export default {};', 'export default [];']) {
    const file = await moduleOf(t, text);
    await assert.rejects(load(file), {
      message: /^SAGA_MODULE is .*\. Expected: a file whose default export is a non-empty array/,
    });
  }
});

test('sagaPorts loads the definitions and creates the stores from a valid configuration', async (t) => {
  const file = await moduleOf(t, 'export default [{ name: "trip" }];');
  const config = readConfig({ ...ENVIRONMENT, COLLECTION_PREFIX: 'shop', OUTBOX_SHARDS: '4' }, 'saga');
  // The client never connects, because the test makes no calls.
  const firestore = new Firestore({ projectId: 'p' });
  t.after(() => firestore.terminate());
  const ports = await sagaPorts(
    config,
    { topic: 'saga', module: file },
    async () => firestore,
    virtualClock(),
  );
  assert.equal(ports.definitions.length, 1);
  assert.equal(typeof ports.store.readIn, 'function');
  assert.equal(typeof ports.inbox.transact, 'function');
});

const trip = defineSaga<{ city: string }>('trip', { version: 1 })
  .compensable('hotel', {
    topic: 'hotels',
    do: ({ city }) => ({ city }),
    undo: () => ({}),
    replyTimeout: '10s',
  })
  .retriable('letter', { topic: 'letters', do: ({ city }) => ({ city }) });

type Inbox = ReturnType<typeof memoryInbox>;

/** Starts the `saga` function with in-memory stores. A test can pass `between` to wrap or replace the inbox store. */
async function running(between: (inbox: Inbox) => Inbox = (inbox) => inbox, more: Partial<Ports> = {}) {
  const clock = virtualClock();
  const published: OutgoingMessage[] = [];
  const publisher = {
    publish: async (message: OutgoingMessage) => String(published.push(message)),
  };
  const tasks = memoryTasks({ clock });
  const inbox = memoryInbox({ clock });
  const store = memorySagas(inbox, { clock });
  const ports = {
    clock,
    log: silent,
    publisher,
    claims: undefined,
    tasks,
    streams: undefined,
    ledger: undefined,
    payloads: undefined,
    // The casts are safe, because the pipeline only passes transactions from the inbox to the store.
    sagas: {
      definitions: [trip],
      store: store as unknown as SagaStore<Transaction>,
      inbox: between(inbox) as unknown as InboxStore<Transaction>,
    },
    subscriptionWindows: async () => undefined,
  } satisfies Ports;
  const { handler, sweeps } = await createPipeline(readConfig(ENVIRONMENT, 'saga'), { ...ports, ...more });
  const context = () =>
    contextFor(clock, {
      consumer: 'saga',
      deadline: clock.monotonic() + 60_000,
      signal: new AbortController().signal,
      log: silent,
    });
  const deliver = ({ data, attributes }: OutgoingMessage, id: string, deliveryAttempt?: number) =>
    handler(
      {
        id,
        deliveryAttempt,
        data: Buffer.from(data ?? ''),
        attributes: attributes ?? {},
        publishTime: new Date(clock.now()),
      },
      { ...context(), source: 'projects/p/subscriptions/saga-sub' },
    );
  return { clock, published, tasks, sweeps, context, deliver };
}

test('a start event publishes one command and schedules a timer, even if it is delivered twice', async () => {
  const { published, tasks, deliver, clock } = await running();
  const start = trip.start('t1', { city: 'Łódź' }, { topic: 'saga' });
  const outcome = await deliver(start, 'm1');
  assert.equal(outcome.kind, 'ack');
  assert.equal((await deliver(start, 'm2')).kind, 'ack');
  const commands = published.filter(({ topic }) => topic.endsWith('/hotels'));
  assert.deepEqual(
    commands.map(({ attributes }) => [attributes?.['sagaAction'], attributes?.['replyTo']]),
    [['do', 'projects/p/topics/saga']],
  );
  const ticks = published.filter(({ attributes }) => attributes?.['sagaAction'] === 'tick');
  assert.equal(ticks.length, 1, 'the timer is a message to the own topic');
  const [tick] = ticks;
  assert.ok(tick !== undefined);
  assert.equal(tick.topic, 'projects/p/topics/saga');
  assert.equal((await deliver(tick, 'm3')).kind, 'ack');
  assert.equal(tasks.created.length, 1, `it waits in the queue from ${clock.now()} on`);
});

test('the sweep wakes a saga whose timer was lost, and an invalid saga event is dead-lettered', async () => {
  const { published, sweeps, context, deliver, clock } = await running();
  await deliver(trip.start('t1', { city: 'Ulm' }, { topic: 'saga' }), 'm1');
  await clock.advance(200_000);
  const swept = await sweeps.sagas?.(context());
  assert.deepEqual(swept, { due: 1, done: 1, failed: 0, isWhole: true });
  assert.equal(published.at(-1)?.attributes?.['sagaArm'], 'sweep');

  const strange = { topic: 'saga', data: Buffer.from('{}'), attributes: { saga: 'trip' } };
  assert.equal((await deliver(strange, 'm9')).kind, 'deadLetter');
  assert.equal(published.at(-1)?.topic, 'projects/p/topics/dead');
});

test('the saga function dead-letters its own failure from delivery 90 on, but not an outage', async () => {
  let error;
  const { deliver } = await running((inbox) => ({ ...inbox, transact: () => Promise.reject(error) }));
  const start = trip.start('t1', { city: 'Ulm' }, { topic: 'saga' });
  const kindsAfter = async (failure) => {
    error = failure;
    const kinds = [];
    for (const delivery of [20, 89, 90, 91]) kinds.push((await deliver(start, 'm1', delivery)).kind);
    return kinds;
  };
  assert.deepEqual(await kindsAfter(new TypeError('No city.')), [
    'retry',
    'retry',
    'deadLetter',
    'deadLetter',
  ]);
  assert.deepEqual(
    await kindsAfter(new TransientError('STORE_UNAVAILABLE', 'Down.')),
    Array(4).fill('retry'),
  );
});

test('an event that meets transaction contention is rescheduled instead of nacked', async () => {
  let refusals = 1;
  const { tasks, published, deliver, clock } = await running((inbox) => ({
    ...inbox,
    async transact(attempt) {
      refusals -= 1;
      if (refusals < 0) return inbox.transact(attempt);
      throw new TransientError('TRANSACTION_CONTENTION', 'others were in the way each time');
    },
  }));
  const start = trip.start('t1', { city: 'Ulm' }, { topic: 'saga' });
  const began = clock.now();
  assert.deepEqual(await deliver(start, 'm1'), ack('scheduled'));
  assert.deepEqual(
    tasks.created.map(({ scheduleTimeMs }) => scheduleTimeMs - began),
    [5_000],
  );
  assert.equal(published.length, 0);
  // The failed attempt left no deduplication claim, so the rescheduled event is handled.
  assert.deepEqual(await deliver(start, 'm2'), ack('handled'));
});

test('the saga function acks an event and leaves its command to the outbox relay if the publish fails', async () => {
  const publisher = { publish: () => Promise.reject(new TransientError('TOPIC_NOT_FOUND', 'no topic')) };
  const start = trip.start('t1', { city: 'Ulm' }, { topic: 'saga' });
  const withoutRelay = await running(undefined, { publisher });
  assert.equal((await withoutRelay.deliver(start, 'm1')).kind, 'retry');
  // An empty object is enough as the outbox, because the function only checks whether it has a relay.
  const withRelay = await running(undefined, { publisher, outbox: {} as Ports['outbox'] });
  assert.deepEqual(await withRelay.deliver(start, 'm1'), ack());
});

test('the saga function with an outbox relay does not ack an event that was not committed', async () => {
  const transact = () => Promise.reject(new TransientError('STORE_UNAVAILABLE', 'down'));
  const { deliver } = await running((inbox) => ({ ...inbox, transact }), { outbox: {} as Ports['outbox'] });
  assert.equal((await deliver(trip.start('t1', { city: 'Ulm' }, { topic: 'saga' }), 'm1')).kind, 'retry');
});

test('an event for an unreadable saga instance is rescheduled for up to a day, and then nacked', async () => {
  const { tasks, deliver, clock } = await running((inbox) => ({
    ...inbox,
    transact: () => Promise.reject(new TransientError('UNREADABLE_SAGA', 'damaged')),
  }));
  const start = trip.start('t1', { city: 'Ulm' }, { topic: 'saga' });
  assert.deepEqual(await deliver(start, 'm1'), ack('scheduled'));
  const originPublishTime = new Date(clock.now() - 86_400_001).toISOString();
  const old = { ...start, attributes: { ...start.attributes, originPublishTime } };
  assert.equal((await deliver(old, 'm2')).kind, 'retry');
  assert.equal(tasks.created.length, 1);
});

test('an event for an unknown saga version is rescheduled instead of nacked', async () => {
  const { tasks, deliver } = await running();
  const start = trip.start('t1', { city: 'Ulm' }, { topic: 'saga' });
  const outcome = await deliver({ ...start, attributes: { ...start.attributes, sagaVersion: '2' } }, 'm1');
  assert.equal(outcome.kind, 'ack');
  assert.equal(tasks.created.length, 1);
});
