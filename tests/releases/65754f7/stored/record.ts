/**
 * Records firestore.json, tasks.json and redis.json with the code of release 65754f7. Needs redis-server.
 *
 *   node --conditions=source proofs/releases/65754f7/stored/record.ts CHECKOUT
 *
 * CHECKOUT is a checkout of that release with its dependencies installed. A crash is a handler or publisher that never
 * returns. Size limits are lowered so that small messages go to the payload store.
 */
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import type { Message, OutgoingMessage } from 'pubsub-guarantees';
import type { Task } from 'pubsub-guarantees/tasks';
import { dumpDocuments } from '../../../src/compatibility/stored/documents.ts';
import * as scenario from '../../../src/compatibility/stored/format-1-scenario.ts';
import { startRedis } from '../../../src/support/redis-server.ts';
import { clientOf } from '../../../src/support/firestore-servers.ts';

const { CONSUMER, HOUR, LARGE, MINUTE, SOURCE, START, TOPIC, message, numbered } = scenario;
const checkout = process.argv[2];
if (checkout === undefined) throw new Error('Pass the path of a checkout of release 65754f7.');
const load = createRequire(resolve(checkout, 'package.json'));
const entries = ['dedup', 'order', 'outbox', 'payload', 'schedules'].map((name) => `/${name}/firestore`);
const old = Object.assign(
  {},
  ...['', '/dedup/redis', ...entries].map((at) => load(`pubsub-guarantees${at}`)),
);

const clock = scenario.settableClock(START);
const log = old.silent;
const server = await load('pubsub-guarantees-emulator').startFirestore({ clock });
const reader = clientOf(server.address);
const [host, port] = server.address.split(':');
const { Firestore } = load('@google-cloud/firestore');
const firestore = new Firestore({ projectId: scenario.PROJECT, host, port: Number(port), ssl: false });
const redisServer = await startRedis();
const redis = new (load('ioredis').Redis)(redisServer.port, '127.0.0.1');
const payloads = old.firestorePayloads(firestore, { clock });

const { signal } = new AbortController();
const context = (consumer = CONSUMER) => {
  return { consumer, source: SOURCE, now: clock.now, deadline: clock.monotonic() + MINUTE, signal, log };
};
const succeed = async () => old.ack();
const publisher = { publish: async () => 'id' };
const rejecting = (error: Error) => ({ publish: () => Promise.reject(error) });
const unavailable = rejecting(new old.TransientError('PUBSUB_UNAVAILABLE', 'Pub/Sub is down.'));
const missingTopic = rejecting(new old.PermanentError('TOPIC_NOT_FOUND', 'No such topic.'));
/** Resolves once `work` calls `hang`. */
const crash = (work: (hang: () => Promise<never>) => unknown) =>
  new Promise<void>((crashed) => void work(() => new Promise(() => crashed())));

const tasks: Record<string, Task> = {};
/** A queue that records its task under `label`. */
const queue = (label: string) => ({
  overheadBytes: 0,
  create: async (task: Task) => ((tasks[label] = task), 'created'),
});

async function recordOutbox(): Promise<void> {
  const store = { ...old.firestoreOutbox(firestore, { clock }), maxMessageBytes: 1_000 };
  const add = async (slot: object, texts: string[], through?: object) => {
    const relay = through && old.relay(store, through, { clock, log, payloads });
    const box = old.outbox(store, { clock, payloads, relay });
    const messages = texts.map((data) => old.outgoing('out', { data }));
    await box.prepare(...messages.filter((_message, index) => texts[index] === LARGE));
    const added = await firestore.runTransaction(async (transaction: object) =>
      (await box.reserve(transaction, slot)).add(...messages),
    );
    await added.afterCommit();
  };
  await add({ sequenceKey: 'sent', id: 'call-1' }, ['sent 1', 'sent 2'], publisher);
  await add({ id: 'sent' }, ['unordered sent'], publisher);
  await add({ id: 'failed' }, ['unordered failed']);
  // A later pass marks that row as failed and writes the relays' lower bound.
  clock.set(START + 20 * MINUTE);
  await old.relay(store, missingTopic, { clock, log }).pass({ signal });
  await add({ sequenceKey: 'pending' }, ['pending 1'], publisher);
  await add({ sequenceKey: 'pending' }, ['pending 2', LARGE]);
  await add({ sequenceKey: 'retrying' }, ['retrying 1', 'retrying 2'], unavailable);
  await add({ sequenceKey: 'halted' }, ['halted 1', 'halted 2'], missingTopic);
  await add({ id: 'pending' }, ['unordered pending']);
  await crash((publish) => add({ sequenceKey: 'crashed' }, ['crashed 1', 'crashed 2'], { publish }));
  await crash((publish) => add({ id: 'crashed' }, ['unordered crashed'], { publish }));
}

async function recordClaims(store: object): Promise<void> {
  const once = old.dedup(store, { clock });
  for (const id of scenario.MESSAGE_IDS) await once(succeed)(message(id), context());
  await once(succeed)(message('1', { dedupId: 'paid' }, 'payment'), context());
  await crash((hang) => once(hang)(message('crashed'), context()));
}

async function recordInbox(): Promise<void> {
  const receive = (id: string, publish: (outgoing: OutgoingMessage) => Promise<string>) => {
    const receipts = [1, 2, 3].map((number) => old.outgoing('out', { data: `${id} ${number}` }));
    const stage = old.inbox(old.firestoreInbox(firestore, { clock }), { clock, publisher: { publish } });
    return stage(async () => old.ack('handled', receipts))(message(id), context());
  };
  await receive('inbox-published', publisher.publish);
  await crash((hang) => receive('inbox-unpublished', hang));
  await receive('inbox-partial', ({ data }) =>
    (String(data).endsWith('1') ? publisher : unavailable).publish(),
  );
}

async function recordStreams(): Promise<void> {
  const store = { ...old.firestoreOrder(firestore, { clock }), maxHeldBytes: 1_000 };
  const stage = old.inOrder(store, { clock, payloads });
  const deliver = async (key: string, numbers: number[], handler = stage(succeed)) => {
    for (const number of numbers) await handler(numbered(key, number), context());
  };
  const stopAt = (number: number, outcome: () => unknown) =>
    stage(async ({ attributes }: Message) =>
      attributes['sequence'] === `${number}` ? outcome() : old.ack(),
    );
  await deliver('idle', [1, 2]);
  await deliver('gap', [1, 3]);
  await stage(succeed)(numbered('gap', 4, LARGE), context());
  const poison = () => old.deadLetter(new old.PermanentError('BAD_ADDRESS', 'No such street.'));
  await deliver('blocked', [1, 2, 3], stopAt(2, poison));
  await deliver('skipped', [1]);
  await old.orders(store, { consumer: CONSUMER, clock }).skip('skipped', 2);
  await deliver('skipped', [3]);
  const start = { read: async () => ({ next: 7, epoch: 'first' }) };
  await deliver('opening', [6], old.inOrder(store, { clock, start })(succeed));
  await crash((hang) => deliver('crashed-direct', [1, 2], stopAt(2, hang)));
  await crash((hang) => deliver('crashed-drain', [2, 3, 4, 1], stopAt(3, hang)));
  await crash((hang) => {
    const handler = stopAt(2, hang);
    for (const number of [1, 2, 3, 4]) void deliver('crashed-batch', [number], handler);
  });

  const consumer = scenario.UNSCOPED_CONSUMER;
  const wakes = old.wakeTasks(queue('wake-up'), { consumer, clock, log });
  const failing = old.inOrder(store, { clock, wake: wakes.wake })(async () => old.retry(new Error('Down.')));
  for (const number of [1, 2]) await failing(numbered('retrying', number), context(consumer));
  await wakes.settled();
}

async function recordTasks(): Promise<void> {
  const ledger = old.firestoreLedger(firestore, { clock });
  const options = { clock, topic: TOPIC, payloads, maxTaskBytes: 1_500 };
  const send = (sent: Message, extra = {}, to: object = queue(sent.id)) =>
    old.compose(succeed, [old.delay(to, { ...options, ledger, ...extra })])(sent, context());
  const keyed = (scheduleKey: string, data?: string) =>
    message(scheduleKey, { scheduleKey, delay: '3600' }, data);
  const fire = (label: string, through: object) => {
    const ports = { publisher: through, queue: queue('hop'), payloads, ledger, clock, log };
    const deadLetters = old.deadLettering(publisher, 'dead-letters');
    return old.republish({ ...ports, deadLetters }, { allowedTopics: [TOPIC] })({ body: tasks[label]?.body });
  };

  await send({
    ...message('small', { delay: '3600', colour: 'grün' }),
    data: scenario.BINARY,
    orderingKey: 'k',
  });
  await send(message('large', { delay: '3600' }, LARGE));
  await send(message('distant', { delay: String(45 * 86_400) }));
  const askForRetry = async () => old.retry(new Error('Down.'), '1h');
  await old.retryLater(queue('retry'), options)(askForRetry)(message('retry'), context());

  await send(keyed('scheduled'));
  await send(keyed('scheduled-large', LARGE));
  await send(message('keyless', { delay: '3600' }), { ledgerFor: 'all' });
  await send(keyed('cancelled'));
  await send({
    ...message('cancel', { scheduleKey: 'cancelled', cancel: 'true' }),
    publishTime: new Date(START + 1),
  });
  const create = rejecting(new old.PermanentError('TASK_REFUSED', 'Invalid task.')).publish;
  await send(keyed('refused'), {}, { overheadBytes: 0, create });
  const program = old.schedules(ledger, queue('unused'), { ...options, consumer: CONSUMER, source: SOURCE });
  const put = (key: string, parts: object) =>
    firestore.runTransaction((transaction: object) => program.put(transaction, key, parts));
  const deliverAt = new Date(START + HOUR);
  await put('unscheduled', { data: 'unscheduled', deliverAt });

  for (const key of ['delivered', 'dead-lettered', 'firing', 'replaced']) {
    await send(message(key, { scheduleKey: key, deliverAt: new Date(clock.now() + 5_000).toISOString() }));
  }
  clock.set(clock.now() + 5_000);
  await fire('delivered', publisher);
  await fire('dead-lettered', missingTopic);
  await crash((publish) => fire('firing', { publish }));
  await crash((publish) => fire('replaced', { publish }));
  const replacement = message('replacement', { scheduleKey: 'replaced', deliverAt: deliverAt.toISOString() });
  await send({ ...replacement, publishTime: new Date(clock.now()) });
}

await recordOutbox();
await recordTasks();
await recordStreams();
await recordInbox();
await recordClaims(old.firestoreClaims(firestore, { clock }));
for (const scope of [undefined, 'eu', 'eu']) {
  await old.sequencer(old.firestoreCounters(firestore, { clock, scope })).next('tickets');
}
const redisClaims = old.redisClaims(redis, { clock });
await recordClaims(redisClaims);
// A fingerprint that is not a hash is stored as text instead of being packed.
const request = { key: 'plain', owner: 'old', fingerprint: 'plain', messageId: '7', leaseMs: MINUTE };
const claimed = await redisClaims.claim({ ...request, retentionMs: 24 * HOUR, mayTakeOver: true });
await redisClaims.complete(claimed.held);

const records: Record<string, object> = {};
for (const key of (await redis.keys('*')).toSorted()) {
  records[key] = { base64: (await redis.getBuffer(key)).toString('base64'), ttlMs: await redis.pttl(key) };
}
const write = (name: string, value: object): void =>
  writeFileSync(new URL(name, import.meta.url), `${JSON.stringify(value, null, 2)}\n`);
write('redis.json', records);
write('firestore.json', { now: clock.now(), documents: await dumpDocuments(reader) });
const encoded = Object.entries(tasks).map(([label, { body, ...task }]) => [
  label,
  { ...task, base64: Buffer.from(body).toString('base64') },
]);
write('tasks.json', Object.fromEntries(encoded));
await redisServer.close();
// The handlers that never return still hold timers.
process.exit(0);
