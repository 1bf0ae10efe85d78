/**
 * Checks that the deprecated root exports accept their original options and return their original results. The ordering
 * exports are tested in order.test.ts.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import * as library from '../public/index.ts';
import { memoryPublisher, virtualClock } from '../testing/index.ts';

const START = Date.UTC(2030, 0, 1);
const topic = 'projects/p/topics/t';
const log = library.silent;
const signal = new AbortController().signal;
const message: library.Message = {
  id: 'm',
  data: Buffer.from('x'),
  attributes: {},
  publishTime: new Date(START),
};
const acknowledge: library.Handler = async () => library.ack();

test('jsonLog accepts the deprecated project option, but rejects it together with projectId', () => {
  assert.doesNotThrow(() => library.jsonLog(() => undefined, { project: 'p' }));
  assert.throws(() => library.jsonLog(() => undefined, { project: '' }), /projectId is ""/);
  assert.throws(
    () => library.jsonLog(() => undefined, { project: 'p', projectId: 'q' }),
    library.ConfigError,
  );
});

test('outgoing validates deliverAt against the time from the deprecated "now" option', () => {
  const parts = { data: 'x', deliverAt: new Date(Date.UTC(2200, 0, 1)) };
  assert.equal(library.outgoing(topic, parts, { now: () => Date.UTC(2199, 0, 1) }).topic, topic);
  assert.throws(() => library.outgoing(topic, parts, { now: () => START }), library.PermanentError);
});

test('deliver aborts a handler after the time given in the deprecated timeout option', async () => {
  const clock = virtualClock(START);
  const options = { consumer: 'c', clock, log, timeout: '7s', source: 's' } as const;
  const outcome = await clock.until(library.deliver(() => new Promise(() => undefined), message, options));
  assert.deepEqual([outcome.kind, clock.now() - START], ['retry', 7_000]);
});

test('the deprecated httpDoor publishes a malformed push request to the deadLetters topic', async () => {
  const publisher = memoryPublisher();
  const door = library.httpDoor(acknowledge, {
    consumer: 'c',
    log,
    timeout: '5s',
    deadLetters: { publisher, topic },
  });
  await door({
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    rawBody: Buffer.from('{"message":5}'),
  });
  assert.deepEqual(
    publisher.published.map((one) => one.topic),
    [topic],
  );
});

test('dedup, inbox, sequencer, memoryInbox and checkWindows accept their deprecated option names', async () => {
  const clock = virtualClock(START);
  let owners = 0;
  const newOwner = (): string => `owner${(owners += 1)}`;
  const context = library.contextFor(clock, { consumer: 'c', log });
  await clock.until(
    library.dedup(library.memoryClaims({ clock }), { clock, newOwner })(acknowledge)(message, context),
  );
  const store = library.memoryInbox({ clock, transactionMs: 1_234 });
  await clock.until(library.inbox(store, { clock, newOwner })(acknowledge)(message, context));
  assert.deepEqual([owners, store.transactionMs], [2, 1_234]);
  assert.throws(() => library.sequencer(library.memoryCounters(), { tries: 0 }), /maxAttempts is 0/);
  const windows = { handlerTimeout: '60s', subscription: { ackDeadlineMs: 10_000 } } as const;
  assert.notDeepEqual(
    library.checkWindows({ ...windows, door: 'push' }),
    library.checkWindows({ ...windows, door: 'pull' }),
  );
});

test("a payload store's sweep accepts either an AbortSignal or a context object with a signal", async () => {
  const clock = virtualClock(START);
  const payloads = library.lazyPayloads(async () => library.memoryPayloads({ clock }));
  await payloads.done(await payloads.put('owner', Buffer.from('x'), START));
  await clock.advance(400 * 86_400_000);
  const { removed, failed } = await payloads.sweep(signal);
  assert.deepEqual([removed > 0, failed], [true, 0]);
  assert.deepEqual(await payloads.sweep({ signal }), { due: 0, done: 0, failed: 0, isWhole: true });
});

test('the deprecated relay API lists a halted stream, publishes it after resume and repairs a gap', async () => {
  const clock = virtualClock(START);
  const [store, memory] = [library.memoryOutbox({ clock }), memoryPublisher()];
  let isBroken = true;
  const publisher: library.Publisher = {
    publish: (one) =>
      isBroken ? Promise.reject(new library.PermanentError('BAD', 'bad')) : memory.publish(one),
  };
  await store.transact(async (transaction) => {
    const slot = await library.outbox(store, { clock }).reserve(transaction, { sequenceKey: 'k' });
    slot.add(library.outgoing(topic, { data: 'x' }));
  });
  const relay = library.relay(store, publisher, { clock, log, retryMin: '1s', retryMax: '2s' });
  await clock.advance(120_000);
  assert.equal((await clock.until(relay.pass({ signal }))).halted, 1);
  assert.equal((await relay.troubled()).streams[0]?.halted.code, 'BAD');
  assert.deepEqual(await store.troubled(5), await relay.troubled());
  isBroken = false;
  await relay.resume('k');
  const result = await clock.until(relay.pass({ signal }));
  assert.deepEqual(result, { pending: 1, published: 1, failed: 0, halted: 0, isWhole: true });
  const repair = library.gapRepair(store, publisher, { clock, log });
  assert.deepEqual(await clock.until(repair.republish('k', { from: 1, to: 1 })), [1]);
  assert.throws(
    () => library.relay(store, publisher, { retryMin: '3s', retryMax: '2s' }),
    /retry\.min is "3s"/,
  );
});

for (const way of ['publishPending', 'the inbox option of a relay']) {
  test(`${way} publishes a message that a delivery left unpublished in the inbox`, async () => {
    const clock = virtualClock(START);
    const [inbox, publisher] = [library.memoryInbox({ clock }), memoryPublisher()];
    publisher.failOn(1, 'refused');
    const handler = library.inbox(inbox, { clock, publisher })(async () =>
      library.ack('handled', [library.outgoing(topic, { data: 'x' })]),
    );
    await clock.until(handler(message, library.contextFor(clock, { consumer: 'c', log })));
    assert.equal(publisher.published.length, 0);
    await clock.advance(120_000);
    const { published } = await (way === 'publishPending'
      ? library.publishPending(inbox, publisher)
      : library.relay(library.memoryOutbox({ clock }), publisher, { clock, inbox }).pass({ signal }));
    assert.deepEqual([published, publisher.published.length], [1, 1]);
  });
}

test('the deprecated sweepSchedules and republish recover and deliver a schedule without a task', async () => {
  const clock = virtualClock(START);
  const [memory, queue, publisher] = [
    library.memoryLedger({ clock }),
    library.memoryTasks({ clock }),
    memoryPublisher(),
  ];
  const ledger = library.lazyLedger(async () => memory, memory.times);
  assert.equal(ledger.times, memory.times);
  const context = () => library.contextFor(clock, { consumer: 'c', log });
  queue.failOn(1, 'refused');
  const attributes = { scheduleKey: 'k', delaySeconds: '3600' };
  await library.compose(acknowledge, [library.delay(queue, { clock, topic, ledger })])(
    { ...message, attributes },
    context(),
  );
  await clock.advance(3_600_000);
  const swept = await library.sweepSchedules(ledger, queue, { clock })(context());
  assert.deepEqual(swept, { due: 1, recovered: 1, failed: 0 });
  const ports = {
    publisher,
    queue,
    ledger,
    clock,
    log,
    deadLetters: library.deadLettering(publisher, 'dead'),
  };
  await clock.until(library.republish(ports, { allowedTopics: [topic] })({ body: queue.created[0]!.body }));
  assert.deepEqual(
    publisher.published.map((one) => one.topic),
    [topic],
  );
});

test("clockFrom follows the local stack's clock only if PUBSUB_EMULATOR_HOST is set", async (t) => {
  let status = 200;
  const server = createServer((_request, response) => {
    response.writeHead(status).end(JSON.stringify({ nowMs: 5, frozen: true }));
  }).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const LOCAL_STACK_CONTROL = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const local = library.clockFrom({ LOCAL_STACK_CONTROL, PUBSUB_EMULATOR_HOST: '127.0.0.1:1' });
  const deployed = library.clockFrom({ LOCAL_STACK_CONTROL });
  await Promise.all([local.sync(), deployed.sync()]);
  assert.notEqual(deployed.now(), 5);
  status = 500;
  await assert.rejects(local.sync(), { code: 'CLOCK_UNREACHABLE' });
  assert.equal(local.now(), 5);
});
