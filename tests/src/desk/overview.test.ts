/** Causes incidents on a running toolkit, and checks that Desk reports each on the next page load. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { Redis } from 'ioredis';
import { startToolkit, until } from 'pubsub-guarantees-emulator';
import { readDeskLine } from '#shared/fixtures/command-line.ts';
import { runDesk } from '#shared/cli/run-desk.ts';
import { parseDescription } from '#shared/desk/core/description.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import { PermanentError, TransientError } from '#shared/core/errors.ts';
import { silent } from '#shared/core/log.ts';
import { firestoreOutbox } from '#shared/outbox/firestore/index.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { relay } from '#shared/outbox/relay.ts';
import { firestoreCounters } from '#shared/sequence/firestore.ts';
import { hasRedisServer, startRedis } from '../support/redis-server.ts';
import { descriptionOf, healthyWorld } from './google-responses.ts';

const redis = hasRedisServer() ? await startRedis() : undefined;
const redisUrl = `redis://127.0.0.1:${redis?.port}`;
const toolkit = await startToolkit({ swept: ['fifo'], ...(redis && { store: 'redis', redisUrl }) });
const { control, project: projectId, ...hosts } = toolkit.addresses;
Object.assign(process.env, {
  FIRESTORE_EMULATOR_HOST: hosts.firestore,
  PUBSUB_EMULATOR_HOST: hosts.pubsub,
  METADATA_SERVER_DETECTION: 'none',
});
const [pubsub, firestore] = [new PubSub({ projectId }), new Firestore({ projectId })];
after(async () => {
  await Promise.all([pubsub.close(), firestore.terminate()]);
  await toolkit.close();
  await redis?.close();
});

const cli = fileURLToPath(new URL('../../../shared/src/cli.ts', import.meta.url));
const read = async (path: string): Promise<string> => (await fetch(`${control}/desk/${path}`)).text();
const publish = (topic: string, attributes: Record<string, string>) =>
  pubsub.topic(topic).publishMessage({ data: Buffer.from('data'), attributes });

async function post(path: string, body: object = {}, status = 200): Promise<string> {
  const response = await fetch(control + path, {
    method: 'POST',
    body: JSON.stringify(body),
    headers: { 'content-type': 'application/json' },
  });
  const text = await response.text();
  assert.equal(response.status, status, text);
  return text;
}

async function comesToShow(path: string, what: RegExp): Promise<void> {
  let text = '';
  await until(
    async () => what.test((text = await read(path))),
    () => `${path} shows ${what}; it is ${text}`,
    200,
  );
}

/** The overview page after the previous incident. */
let overview: string | undefined;

async function isToldAtOnce(words: RegExp, incident: () => Promise<unknown>): Promise<void> {
  assert.doesNotMatch(overview ?? (await read('overview')), words);
  await incident();
  overview = await read('overview');
  assert.match(overview, words);
}

/** Opens the overview's link whose text matches `words`, and returns the linked page. */
async function follow(words: RegExp): Promise<string> {
  const link = new RegExp(`href="/desk/([^"]+)">[^<]*${words.source}`).exec(await read('overview'));
  return read(link?.[1] ?? assert.fail(`The overview has no link that matches ${words}.`));
}

test('no doctor check fails on a local stack that has just started', () =>
  comesToShow('api/v1/doctor', /^\{"at"(?!.*"fail")/));

test("lookup reports a message's state in claims, streams and schedules", async () => {
  await publish('dedup-in', { dedupId: 'order-1' });
  await comesToShow('lookup?dedupId=order-1', /Done at dedup/);
  await publish('delay-in', { delay: '3600', scheduleKey: 'call-7' });
  await comesToShow('lookup?scheduleKey=call-7', /delay: waiting/);
  await publish('fifo-in', { sequenceKey: 'customer-7', sequenceEpoch: 'e', sequence: '2' });
  await comesToShow('lookup?sequenceKey=customer-7&number=2', /fifo: waiting/);
  await comesToShow('lookup?sequenceKey=customer-7&number=1', /Not received at fifo/);
  await comesToShow('api/v1/overview', /"waitingStreams":1/);
  await comesToShow(
    'overview',
    /<h1>(?:(?!No problems).)*fifo: 1 stream is waiting for a missing message.*1 stream held/s,
  );
  await publish('fifo-in', { sequenceKey: 'customer-7', sequenceEpoch: 'e', sequence: '1' });
  await comesToShow('lookup?sequenceKey=customer-7&number=2', /fifo: done/);
});

test('the doctor detects a sequence counter that is too low, and "counters advance" can only raise it', async () => {
  await publish('fifo-in', { sequenceKey: 'restored', sequenceEpoch: 'e', sequence: '1' });
  await publish('fifo-in', { sequenceKey: 'restored', sequenceEpoch: 'e', sequence: '2' });
  await firestoreCounters(firestore).take('restored', { id: 'before the backup', count: 1, epoch: 'e' });
  await comesToShow('lookup?sequenceKey=restored&number=2', /fifo: done/);
  await comesToShow(
    'doctor?consumer=fifo',
    /restored will issue 2 next, but fifo has already processed number 2.*counters\/advance\?key=restored/s,
  );
  const advance = (to: number, { force = false, status = 200 } = {}) =>
    post('/desk/api/v1/counters/advance', { key: 'restored', to, force, reason: 'a restore' }, status);
  assert.match(
    await advance(4, { status: 409 }),
    /No consumer has received number 3.*highest processed number is 2/,
  );
  assert.match(await advance(3), /moved from 2 to 3/);
  assert.match(await advance(2), /Nothing was changed/);
  await comesToShow('doctor?all=true&consumer=fifo', /counters are ahead of fifo/);
  await publish('fifo-in', { sequenceKey: 'restored', sequenceEpoch: 'e', sequence: '5' });
  await comesToShow('lookup?sequenceKey=restored&number=5', /fifo: waiting/);
  assert.match(await advance(6), /moved from 3 to 6/);
  assert.match(await advance(4_000, { force: true }), /moved from 6 to 4000/);
});

test('the overview and the outbox page show a stream that is retried because its topic is missing', async () => {
  const store = firestoreOutbox(firestore);
  const row = { topic: 'misspelt', data: Buffer.from('1'), attributes: {} };
  await firestore.runTransaction(async (transaction) =>
    (await outbox(store).reserve(transaction, { sequenceKey: 'lost' })).add(row),
  );
  const missing = { publish: () => Promise.reject(new TransientError('NOT_FOUND', 'no such topic')) };
  const ref = (await store.streamOf('lost'))!;
  await until(async () => {
    await relay(store, missing, { log: silent }).sweep({ signal: AbortSignal.timeout(30_000) });
    return ((await store.readStream(ref)).state?.attempts ?? 0) >= 2;
  }, 'the second attempt fails');
  assert.match(await read('overview'), /has failed \d+ times to publish to misspelt/);
  assert.match(
    await read('outbox/status'),
    /being retried.*lost.*misspelt.*outbox\/skip\?key=lost&amp;number=1/s,
  );
});

test('the overview reports a blocked outbox', () =>
  isToldAtOnce(/fifo: the outbox cannot publish/, async () => {
    const store = firestoreOutbox(firestore);
    const refusing = {
      publish: () => Promise.reject(new PermanentError('PUBLISH_REFUSED', 'no schema fits')),
    };
    const box = outbox(store, { relay: relay(store, refusing, { log: silent }) });
    const row = { topic: 'fifo-in', data: Buffer.from('1'), attributes: {} };
    const added = await firestore.runTransaction(async (transaction) =>
      (await box.reserve(transaction, { sequenceKey: 'refused' })).add(row),
    );
    await added.afterCommit();
  }));

test('the overview reports a paused queue', () =>
  isToldAtOnce(/delay-queue is paused/, () =>
    post(`/v2/projects/${projectId}/locations/us-central1/queues/delay-queue:pause`),
  ));

test('lookup reports a schedule as overdue if its task queue is paused', async () => {
  await publish('delay-in', { delay: '30', scheduleKey: 'soon' });
  await comesToShow('lookup?scheduleKey=soon', /delay: waiting/);
  await toolkit.clock.advance(31_000);
  await comesToShow('lookup?scheduleKey=soon', /it is overdue/);
});

test('the overview reports a disabled App Engine application and links to the runbook', async () => {
  await isToldAtOnce(/application is disabled/, () => post('/deployment/republisher:disable'));
  const [, path = ''] =
    /href="\/desk\/(docs\/incidents\/app-[^"]+)"/.exec(await follow(/application is disabled/)) ?? [];
  assert.match(await read(path), /<h1>.*App Engine.*<h2 id="steps">Steps/s);
  assert.equal((await fetch(`${control}/desk/docs/incidents/..%2Fdesk.md`)).status, 404);
});

test("Desk's overview and timeout check pages link to the runbook for RETENTION_TOO_SHORT", async () => {
  const link = /<a href="\/desk\/docs\/incidents\/short-records\.md">/;
  await isToldAtOnce(/RETENTION_TOO_SHORT/, () =>
    pubsub
      .subscription('dedup-in-sub')
      .setMetadata({ messageRetentionDuration: 31 * 86_400, retainAckedMessages: true }),
  );
  assert.match(await follow(/RETENTION_TOO_SHORT/), link);
  assert.match(await read('windows?live=true'), link);
});

test("the overview reports paused sweeps once, and links to each sweep's resume command", async () => {
  await isToldAtOnce(/The sweep is paused/, () => post('/deployment/sweep:pause'));
  assert.equal(overview?.match(/The sweep is paused/g)?.length, 1);
  assert.match(
    await follow(/The sweep is paused/),
    /The sweep is paused.*?<dd>delay, fifo, pipeline, saga<.*?(jobs resume [^;<]+[;<][^j]*){4}/,
  );
});

test('the overview reports a deleted subscription', () =>
  isToldAtOnce(/delay-in-sub does not exist/, () => pubsub.subscription('delay-in-sub').delete()));

test('the overview reports that Redis was flushed', {
  skip: redis === undefined && 'no redis-server',
}, async (t) => {
  const client = new Redis(redisUrl);
  t.after(() => client.disconnect());
  await client.flushall();
  await comesToShow('overview', /Redis was flushed/);
  await comesToShow('lookup?dedupId=order-1', /A flush of Redis/);
});

test("the traffic page shows a stopped function's backlog and a wait above the threshold", async () => {
  await isToldAtOnce(/dedup is not ready/, () => toolkit.functions.kill());
  await publish('dedup-in', {});
  await toolkit.clock.advance(6_000);
  await comesToShow('traffic?consumer=dedup', /longest wait.*above 5.*latest 1, highest 1 messages/s);
  assert.match(
    await follow(/dedup is falling behind/),
    /longest wait.*<a href="\/desk\/docs\/incidents\/backlog\.md"/s,
  );
});

/** Runs a command in this process, because starting a process takes longer than the command. */
async function command(name: string, description: string) {
  const desk = openDesk(parseDescription(description), { environment: process.env, log: silent });
  const line = readDeskLine([name], () => assert.fail('it reads no file'));
  assert.ok(typeof line !== 'string');
  let stdout = '';
  const output = {
    isTerminal: false,
    write: (text: unknown) => void (stdout += String(text)),
    progress() {},
  };
  const code = await runDesk(desk, { name: 'test', how: 'command line', role: 'viewer' }, line, output);
  await desk.close();
  return { code, stdout };
}

test('desk windows needs no credentials or server, and exits with 1 if a retention is too short', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'windows-'));
  t.after(() => rm(folder, { recursive: true }));
  const keeping = (retention: string): string => {
    const world = healthyWorld();
    world.environment['DEDUP_RETENTION'] = retention;
    return descriptionOf(world);
  };
  await writeFile(join(folder, 'guarantees.json'), keeping('8d'));
  const env = { NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] };
  const fitting = await promisify(execFile)(process.execPath, [cli, 'desk', 'windows'], { cwd: folder, env });
  assert.match(fitting.stdout, /ok +deduplication retention 8d \(DEDUP_RETENTION\) +≥ message retention 7d/);
  const broken = await command('windows', keeping('2d'));
  assert.equal(broken.code, 1);
  assert.match(broken.stdout, /RETENTION_TOO_SHORT: DEDUP_RETENTION is 2d.*Set DEDUP_RETENTION to/);
});

const failFirestore = (code: 'UNAVAILABLE' | 'FAILED_PRECONDITION') =>
  toolkit.faults.set({
    seed: 1,
    rules: [{ service: 'firestore', method: '*', action: { type: 'fail', code } }],
  });

test('desk overview reports an unreadable store and exits with 1', async () => {
  failFirestore('FAILED_PRECONDITION');
  const { code, stdout } = await command('overview', await read('../guarantees.json'));
  assert.equal(code, 1);
  assert.match(
    stdout,
    /sweep.*could not run.*Desk could not read the dead letters and \d+ more.*the outbox of fifo.*the sagas of saga/s,
  );
  assert.doesNotMatch(stdout, /cannot publish|parked|a decision|No problems/);
});

test('a command exits cleanly while the Firestore client is still retrying a call', () => {
  // With maximum jitter, the client's last attempt happens after the store's 10 s timeout.
  const jitter = '--import=data:text/javascript,Math.random=()=>0.999';
  const args = [jitter, cli, 'desk', 'lookup', '--schedule-key=call-7'];
  failFirestore('UNAVAILABLE');
  const env = { ...process.env, LOCAL_STACK_CONTROL: control };
  return assert.rejects(promisify(execFile)(process.execPath, args, { env }), {
    code: 1,
    stdout: /delay: unknown/,
    stderr: '',
  });
});
