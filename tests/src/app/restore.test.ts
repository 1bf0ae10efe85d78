/** Follows docs/incidents/firestore-restored.md on the local stack. Keep its table and these results the same. */
import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { type DocumentReference, type DocumentSnapshot, Firestore } from '@google-cloud/firestore';
import { type App, guarantees } from 'pubsub-guarantees/app';
import { type Project, startProject, until } from 'pubsub-guarantees-emulator';
import { hashOf } from '#shared/core/hash.ts';
import { memoryLog } from '#shared/fixtures/deliveries.ts';

const CONFIG = 'subscribers:\n  billing: { topic: orders, once: true, inOrder: true, later: true }\n';
const TOPIC = 'projects/demo-project/topics/orders';
const SUBSCRIPTION = 'projects/demo-project/subscriptions/billing';
const QUEUE = 'projects/demo-project/locations/us-central1/queues/delay';
/** Too large for a task, so the data waits in Firestore. */
const PADDING = 'x'.repeat(200_000);

async function call(path: string, body: object = {}, method = 'POST'): Promise<string> {
  const response = await fetch(`${process.env['LOCAL_STACK_CONTROL']}/${path}`, {
    method,
    headers: { 'content-type': 'application/json' },
    ...(method !== 'GET' && { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  assert.ok(response.ok, `${path}: ${text}`);
  return text;
}

const desk = (action: string, input: object): Promise<string> => call(`desk/api/v1/${action}`, input);

/** Includes the subcollections of documents that do not exist, because streams are stored there. */
async function readDocuments(parent: Firestore | DocumentReference): Promise<DocumentSnapshot[]> {
  const documents: DocumentSnapshot[] = [];
  for (const collection of await parent.listCollections())
    for (const reference of await collection.listDocuments())
      documents.push(await reference.get(), ...(await readDocuments(reference)));
  return documents.filter(({ exists }) => exists);
}

async function restore(firestore: Firestore, backup: readonly DocumentSnapshot[]): Promise<void> {
  await Promise.all((await readDocuments(firestore)).map(({ ref }) => ref.delete()));
  await Promise.all(backup.map((document) => document.ref.set(document.data() ?? {})));
}

async function isBacklogEmpty(): Promise<boolean> {
  const { points } = JSON.parse(await call(`deployment/backlog?name=${SUBSCRIPTION}`, {}, 'GET'));
  return points.at(-1)?.[1] === 0;
}

/** Drafts and applies a plan to skip the first gap of each stream, and runs the sweep. */
async function skipGaps(project: Project, keys: readonly string[]): Promise<void> {
  const { id } = JSON.parse(await desk('streams/skip', { keys, consumer: 'billing' }));
  await desk('plans/apply', { id, reason: 'restore' });
  await project.advance('1s');
}

function startSubscriber(runs: string[]): App {
  const app = guarantees({ log: memoryLog() });
  app.subscribe('billing', (message) => void runs.push(message.json<string>().replace(PADDING, '')));
  return app;
}

const publishNumbered = (app: App, sequence: number): Promise<unknown> =>
  app.publish('orders', `stream ${sequence}`, { sequenceKey: 'stream', sequence });

const publishCounted = (app: App, sequenceKey: string, number: number): Promise<unknown> =>
  app.transaction((transaction) =>
    app.publish('orders', `${sequenceKey} ${number}`, { transaction, sequenceKey }),
  );

const schedule = (app: App, scheduleKey: string, delay: '1m' | '10m' | '30m'): Promise<unknown> =>
  app.publish('orders', `schedule ${scheduleKey}`, { scheduleKey, delay });

async function publishBeforeBackup(app: App): Promise<void> {
  await app.publish('orders', 'plain before', { dedupId: 'before' });
  for (const sequence of [1, 3]) await publishNumbered(app, sequence);
  await publishCounted(app, 'counter', 1);
  await schedule(app, 'unchanged', '30m');
  await schedule(app, 'canceled', '10m');
  await schedule(app, 'replaced', '30m');
  await schedule(app, 'delivered', '1m');
  await app.publish('orders', 'delay before', { delay: '30m' });
  await app.publish('orders', 'delay delivered', { delay: '1m' });
}

async function publishAfterBackup(app: App): Promise<void> {
  await app.publish('orders', 'plain after', { dedupId: 'after' });
  for (const sequence of [2, 4, 6]) await publishNumbered(app, sequence);
  for (const number of [2, 3]) await publishCounted(app, 'counter', number);
  await publishCounted(app, 'new-counter', 1);
  await app.publish('orders', undefined, { scheduleKey: 'canceled', cancel: true });
  await app.publish('orders', 'schedule replacement', { scheduleKey: 'replaced', delay: '30m' });
  await schedule(app, 'created', '30m');
  await schedule(app, 'created and delivered', '1m');
  await app.publish('orders', 'delay after', { delay: '30m' });
  await app.publish('orders', `delay large${PADDING}`, { delay: '30m' });
}

type Rehearsal = Readonly<{ project: Project; runs: string[] }>;

/** Follows the guide until every delay is due. `runs` lists the handler's runs after the restore. */
async function rehearse(t: TestContext, { seeks }: Readonly<{ seeks: boolean }>): Promise<Rehearsal> {
  const folder = await mkdtemp(join(tmpdir(), 'restore-'));
  const config = join(folder, 'pubsub-guarantees.yaml');
  await writeFile(config, CONFIG);
  const project = await startProject({ config });
  const firestore = new Firestore({ projectId: 'demo-project', databaseId: 'pubsub-guarantees' });
  t.after(async () => {
    await firestore.terminate();
    await project.close();
    await rm(folder, { recursive: true });
  });
  const retention = {
    topic: { messageRetentionDuration: '604800s' },
    updateMask: 'messageRetentionDuration',
  };
  await call(`v1/${TOPIC}`, retention, 'PATCH');
  const seekTime = new Date(project.now() - 1_000).toISOString();

  const earlierRuns: string[] = [];
  const earlierApp = startSubscriber(earlierRuns);
  await publishBeforeBackup(earlierApp);
  await project.idle();
  const backup = await readDocuments(firestore);
  await publishAfterBackup(earlierApp);
  await project.advance('70s');
  assert.deepEqual(earlierRuns.toSorted(), [
    'counter 1',
    'counter 2',
    'counter 3',
    'delay delivered',
    'new-counter 1',
    'plain after',
    'plain before',
    'schedule created and delivered',
    'schedule delivered',
    'stream 1',
    'stream 2',
    'stream 3',
    'stream 4',
  ]);

  await earlierApp.close();
  await call(`v2/${QUEUE}:pause`);
  const counterOf = (key: string) => firestore.doc(`pubsub-guarantees-counters/${hashOf(`orders:${key}`)}`);
  const [oldCounter, newCounter] = await firestore.getAll(counterOf('counter'), counterOf('new-counter'));
  await restore(firestore, backup);
  // The canceled schedule becomes overdue during the pause.
  await call('clock/advance', { by: '20m' });

  const advance = { to: oldCounter?.get('next'), force: true, reason: 'restore' };
  await desk('counters/advance', { key: 'orders:counter', ...advance });
  await assert.rejects(desk('counters/advance', { key: 'orders:new-counter', ...advance }), /DESK_NOT_FOUND/);
  await counterOf('new-counter').create({
    v: 1,
    next: newCounter?.get('next'),
    epoch: newCounter?.get('epoch'),
  });
  if (seeks) await call(`v1/${SUBSCRIPTION}:seek`, { time: seekTime });

  const runs: string[] = [];
  const app = startSubscriber(runs);
  await until(isBacklogEmpty, 'the backlog is empty', 50);
  await call(`v2/${QUEUE}:resume`);
  await publishNumbered(app, 5);
  await publishCounted(app, 'counter', 4);
  await publishCounted(app, 'new-counter', 2);
  await project.idle();
  await call('clock/advance', { by: '20m' });
  // The sweep replaces the tasks that ran before the restore.
  await project.advance('1s');
  return { project, runs };
}

const startingWith = (runs: readonly string[], prefix: string): string[] =>
  runs.filter((run) => run.startsWith(`${prefix} `)).map((run) => run.slice(prefix.length + 1));

const reasonsOf = (project: Project): unknown[] =>
  project.deadLetters('billing').map(({ attributes }) => attributes['deadLetterReason']);

test('a restore with a seek repeats the work since the backup and loses no published message', async (t) => {
  const { project, runs } = await rehearse(t, { seeks: true });
  assert.deepEqual(startingWith(runs, 'plain'), ['after']);
  assert.deepEqual(startingWith(runs, 'stream'), ['2', '3', '4', '5', '6']);
  assert.deepEqual(startingWith(runs, 'counter'), ['2', '3', '4']);
  assert.deepEqual(startingWith(runs, 'new-counter'), ['1', '2']);
  assert.deepEqual(startingWith(runs, 'schedule').toSorted(), [
    'created',
    'created and delivered',
    'delivered',
    'replacement',
    'unchanged',
  ]);
  assert.deepEqual(startingWith(runs, 'delay').toSorted(), ['after', 'before', 'large']);
  assert.deepEqual(reasonsOf(project), []);
});

test('a restore without a seek loses new schedules and held messages, and streams wait for a skip', async (t) => {
  const { project, runs } = await rehearse(t, { seeks: false });
  assert.deepEqual(startingWith(runs, 'plain'), []);
  assert.deepEqual(startingWith(runs, 'schedule').toSorted(), [
    'canceled',
    'delivered',
    'replaced',
    'unchanged',
  ]);
  assert.deepEqual(startingWith(runs, 'delay').toSorted(), ['after', 'before']);
  for (const key of ['stream', 'counter', 'new-counter']) assert.deepEqual(startingWith(runs, key), []);

  await skipGaps(project, ['stream', 'orders:counter', 'orders:new-counter']);
  assert.deepEqual(startingWith(runs, 'counter'), ['4']);
  assert.deepEqual(startingWith(runs, 'new-counter'), ['2']);
  // Number 3 is held in the backup, so it runs again. Number 6 was held after the backup, so it is lost.
  assert.deepEqual(startingWith(runs, 'stream'), ['3']);
  await skipGaps(project, ['stream']);
  assert.deepEqual(startingWith(runs, 'stream'), ['3', '5']);
});
