/**
 * Tests dead letters and bulk changes (plans) on a running toolkit, through Desk's pages, HTTP API and command line.
 */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { startToolkit, type Toolkit, until } from 'pubsub-guarantees-emulator';
import { readDeskLine } from '#shared/fixtures/command-line.ts';
import { runDesk } from '#shared/cli/run-desk.ts';
import { systemClock } from '#shared/core/clock.ts';
import { claimKey } from '#shared/dedup/identity.ts';
import type { AuditRecord } from '#shared/desk/core/audit.ts';
import { recordsContract } from '#shared/contracts/desk/store.ts';
import type { DeadLetter } from '#shared/desk/dead-letters/dead-letter.ts';
import { parseDescription } from '#shared/desk/core/description.ts';
import type { Diagnosis } from '#shared/desk/diagnosis/doctor.ts';
import { type OpenedDesk, openDesk } from '#shared/desk/firestore.ts';
import { firestoreRecords } from '#shared/desk/firestore-records.ts';
import { ACTIONS } from '#shared/desk/perform.ts';
import { progressOf } from '#shared/desk/plans/plan.ts';
import type { PlanReport } from '#shared/desk/actions/plan-report.ts';
import { PermanentError } from '#shared/core/errors.ts';
import type { Attributes } from '#shared/core/message.ts';
import { firestoreOutbox } from '#shared/outbox/firestore/index.ts';
import { outbox } from '#shared/outbox/outbox.ts';
import { relay } from '#shared/outbox/relay.ts';
import { memoryPublisher } from '#shared/testing/memory-publisher.ts';

const PROJECT = 'projects/demo-project';
let toolkit: Toolkit;
let firestore: Firestore;
let pubsub: PubSub;
/** The Desk instance that the command line uses. The stack has a separate instance. */
let desk: OpenedDesk;

before(async () => {
  toolkit = await startToolkit({ keepDeadLetters: true, swept: ['pipeline'] });
  const { pubsub: PUBSUB_EMULATOR_HOST, firestore: FIRESTORE_EMULATOR_HOST } = toolkit.addresses;
  Object.assign(process.env, {
    PUBSUB_EMULATOR_HOST,
    FIRESTORE_EMULATOR_HOST,
    METADATA_SERVER_DETECTION: 'none',
  });
  firestore = new Firestore({ projectId: 'demo-project' });
  pubsub = new PubSub({ projectId: 'demo-project' });
  const clock = { ...systemClock(), now: toolkit.clock.now };
  desk = openDesk(parseDescription(await text('/guarantees.json')), { environment: process.env, clock });
});
after(async () => {
  await Promise.all([desk.close(), pubsub.close(), firestore.terminate()]);
  await toolkit.close();
});

const request = (path: string, init?: RequestInit) => fetch(`${toolkit.addresses.control}${path}`, init);
const text = async (path: string) => (await request(path)).text();
async function json<Result>(path: string, body?: object): Promise<Result> {
  const headers = { 'content-type': 'application/json' };
  return (
    await request(path, body && { method: 'POST', headers, body: JSON.stringify(body) })
  ).json() as Promise<Result>;
}
const api = <Result = PlanReport>(path: string, body?: object) => json<Result>(`/desk/api/v1/${path}`, body);

const publish = (topic: string, data: string | Buffer, attributes: Attributes = {}) =>
  desk.publisher.publish({ topic, data: Buffer.from(data), attributes });

/** Pulls and acknowledges all of a subscription's messages, and returns their data. */
async function take(id: string): Promise<string[]> {
  const path = `/v1/${PROJECT}/subscriptions/${id}`;
  const { receivedMessages: all = [] } = await json<{
    receivedMessages?: { ackId: string; message: { data?: string } }[];
  }>(`${path}:pull`, { maxMessages: 1_000, returnImmediately: true });
  if (all.length === 0) return [];
  await json(`${path}:acknowledge`, { ackIds: all.map(({ ackId }) => ackId) });
  return [...all.map(({ message }) => atob(message.data ?? '')), ...(await take(id))];
}

async function shows(path: string, what: RegExp): Promise<void> {
  let seen = '';
  await until(
    async () => what.test((seen = await text(`/desk/api/v1/${path}`))),
    () => `${path} shows ${what}; it is ${seen}`,
    200,
  );
}

async function ended(id: string): Promise<PlanReport> {
  await shows(`plans/show?id=${id}`, /"state":"(done|stopped)"/);
  return api(`plans/show?id=${id}`);
}
const apply = async ({ id }: PlanReport) => ended((await api('plans/apply', { id, reason: 'mended' })).id);

recordsContract('Firestore', () => firestoreRecords(firestore, `test-${randomUUID()}`, systemClock()));

test('an edited dead letter is relaunched only to its own function', async () => {
  await pubsub.createSubscription('dedup-in', 'bystander');
  await publish('dedup-in', 'pay', { cancel: 'soon' });
  await shows('dead-letters/groups', /INVALID_ATTRIBUTE/);
  assert.deepEqual(await take('bystander'), ['pay']);
  await apply(await api('dead-letters/edit', { consumer: 'dedup', unset: ['cancel'] }));
  assert.equal(progressOf(await apply(await api('dead-letters/relaunch', { consumer: 'dedup' }))), '1 done');
  assert.deepEqual([await take('dedup-out-sub'), await take('bystander')], [['pay'], []]);
});

test('doctor probe messages from the web page, API and CLI reach the functions but no subscriber', async () => {
  const groups = await text('/desk/api/v1/dead-letters/groups');
  const { findings } = await api<Diagnosis>('doctor/probe', { waitSeconds: 120 });
  assert.deepEqual(
    findings.map(({ consumers, status }) => `${consumers.join()} ${status}`),
    ['dedup ok', 'delay ok', 'fifo ok', 'pipeline ok', 'saga ok'],
  );
  const body = new URLSearchParams({ consumer: 'delay', waitSeconds: '120' });
  assert.match(
    await (await request('/desk/doctor/probe', { method: 'POST', body })).text(),
    /wrote the probe/,
  );
  const line = readDeskLine(['doctor', 'probe', '--consumer=dedup', '--wait-seconds=120'], () =>
    assert.fail(),
  );
  assert.ok(typeof line !== 'string');
  const output = { isTerminal: false, write() {}, progress() {} };
  assert.equal(
    await runDesk(desk, { name: 'prober', how: 'command line', role: 'operator' }, line, output),
    0,
  );
  for (const name of ['dedup', 'delay', 'fifo', 'pipeline'])
    assert.deepEqual(await take(`${name}-out-sub`), []);
  assert.equal(await text('/desk/api/v1/dead-letters/groups'), groups);
});

type Door = (
  command: string,
  key: string,
  more?: Readonly<{ number: string; data: string }>,
) => Promise<unknown>;

const byPage: Door = async (command, key, more) => {
  const post = (path: string, fields: Record<string, string>) =>
    request(path, { method: 'POST', body: new URLSearchParams(fields) });
  const draft = await post(`/desk/streams/${command}`, {
    consumer: 'pipeline',
    ...(more ? { key, ...more } : { keys: key }),
  });
  const page = await draft.text();
  const [, path = '', id = ''] =
    /action="(\/desk\/plans\/apply)"[^]*?name="id" value="(\w+)"/.exec(page) ?? assert.fail(page);
  await post(path, { id, reason: 'mended' });
  assert.equal(progressOf(await ended(id)), '1 done');
};

const byCommand: Door = async (command, key, more) => {
  const words = `streams ${command} ${key} --consumer pipeline --yes --reason mended${more ? ` --number ${more.number} --data file` : ''}`;
  const line = readDeskLine(words.split(' '), () => Buffer.from(more?.data ?? ''));
  assert.ok(typeof line !== 'string');
  const output = { isTerminal: false, write() {}, progress() {} };
  assert.equal(
    await runDesk(desk, { name: 'terminal', how: 'command line', role: 'editor' }, line, output),
    0,
  );
};

/**
 * Creates a stream with four problems and repairs it. Message 1 is lost but still in the outbox, and message 2 is lost
 * entirely. Messages 4 and 5 reuse the `dedupId` of message 3 with different data.
 */
async function mendStream(door: Door, key: string): Promise<void> {
  const store = firestoreOutbox(firestore);
  const box = outbox(store, { relay: relay(store, memoryPublisher()) });
  const lost = await firestore.runTransaction(async (transaction) =>
    (await box.reserve(transaction, { sequenceKey: key })).add({
      topic: 'pipeline-in',
      data: Buffer.from('1'),
      attributes: {},
    }),
  );
  await lost.afterCommit();
  for (const sequence of ['3', '4', '5'])
    await publish('pipeline-in', sequence, { sequenceKey: key, sequence, dedupId: key });
  const stream = `streams/show?consumer=pipeline&key=${key}`;
  await shows(stream, /"heldNumbers":\[3,4,5\]/);
  const forged = await api<{ text: string }>('streams/fill', {
    consumer: 'pipeline',
    key,
    number: 1,
    data: btoa('x'),
  });
  assert.match(forged.text, /the outbox has the original message 1/);
  await door('fill', key, { number: '2', data: '2' });
  await door('repair', key);
  await shows(stream, /"poison":\{"number":4.*"preview":"4"/);
  await door('skip', key);
  await shows(stream, /"poison":\{"number":5/);
  const claim = claimKey(
    { consumer: 'pipeline', source: `${PROJECT}/subscriptions/pipeline-in-sub` },
    'dedupId',
    key,
  );
  await firestore.doc(`pubsub-guarantees-claims/${claim}`).delete();
  await door('resume', key);
}

test('repairing a stream through the pages and through commands writes the same audit records', async () => {
  const from = new Date(toolkit.clock.now()).toISOString();
  await Promise.all([mendStream(byPage, 'key-a'), mendStream(byCommand, 'key-b')]);
  assert.equal((await take('pipeline-out-sub')).toSorted().join(''), '11223355');
  const { records } = await api<{ records: AuditRecord[] }>(`audit?from=${from}`);
  const knownBy = (how: string) =>
    records
      .filter((one) => one.how === how && !one.outcome.startsWith('DESK_'))
      .map(({ action, target, input, outcome }) =>
        `${action} ${target} ${input} ${outcome}`.replaceAll(/key-[ab]|\b[0-9a-f]{12}\b/g, 'X'),
      );
  assert.equal(knownBy('local stack').length, 12);
  assert.deepEqual(knownBy('local stack'), knownBy('command line'));
});

test('the API responds to invalid requests with an error status and code', async () => {
  const post = (body: string, type = 'application/json') => ({
    method: 'POST',
    body,
    headers: { 'content-type': type },
  });
  for (const [status, path, init] of [
    [405, 'dead-letters/discard?consumer=fifo'],
    [400, 'dead-letters/discard', post('{"consumer":"fifo"}', 'text/plain')],
    [400, 'dead-letters/discard', post('{}')],
    [400, 'dead-letters/discard', post('{"consumer":"fifo","grup":"a"}')],
    [404, 'plans/show?id=../audit'],
    [404, 'nothing'],
  ] as const) {
    const answer = await request(`/desk/api/v1/${path}`, init);
    assert.deepEqual(
      [answer.status, Object.keys((await answer.json()) as object)],
      [status, ['code', 'text']],
      path,
    );
  }
});

test('following every link of every page changes no message, lease, document or clock', async (t) => {
  await publish('delay-in', 'remind', { scheduleKey: 'reminder', delay: '999999' });
  await publish('dedup-out', 'waits for its subscriber');
  await publish('dead-letters', 'open', { deadLetterConsumer: 'delay' });
  await shows('schedules/list', /reminder/);
  await shows('dead-letters/groups?consumer=delay', /"count":1/);
  toolkit.clock.freeze();
  await toolkit.clock.advance(0);
  const state = () => JSON.stringify(toolkit.save());
  const was = state();
  const pages = new Set(ACTIONS.map(({ name }) => `/desk/${name.replace(' ', '/')}`));
  for (const page of pages) {
    const answer = await request(page);
    assert.equal(answer.status, 200, page);
    for (const [, href = ''] of (await answer.text()).matchAll(
      /<a href="(\/desk\/[\w-]+\/(?!data|export)\w+\?[^"]*)"/g,
    ))
      pages.add(href.replaceAll('&amp;', '&'));
  }
  const is = state();
  toolkit.clock.resume();
  const at = is === was ? -1 : Array.from(is).findIndex((letter, index) => letter !== was[index]);
  assert.equal(at, -1, is.slice(at - 200, at + 100));
  t.diagnostic(`${pages.size} pages`);
  await take('dedup-out-sub');
});

test('a replay sends only the missing messages and deletes its temporary subscription', async () => {
  const now = () => new Date(toolkit.clock.now()).toISOString();
  const from = now();
  await toolkit.clock.advance(1_000);
  assert.match(
    (await api<{ text: string }>('replay', { consumer: 'dedup', from, to: now() })).text,
    /message_retention_duration/,
  );
  await pubsub.topic('dedup-in').setMetadata({ messageRetentionDuration: { seconds: 86_400 } });
  await Promise.all([
    publish('dedup-in', 'done'),
    publish('dedup-in', 'named', { dedupId: 'r1' }),
    publish('dedup-in', 'dead', { cancel: '?' }),
  ]);
  await toolkit.clock.advance(1_000);
  // Switches the subscription to pull, so that the test can take its messages before the function does.
  const push = (pushConfig: object) => pubsub.subscription('dedup-in-sub').modifyPushConfig(pushConfig);
  await push({});
  await Promise.all([publish('dedup-in', 'lost'), publish('dedup-in', 'lost too', { dedupId: 'r2' })]);
  await toolkit.clock.advance(3_600_000);
  const period = { consumer: 'dedup', from, to: now() };
  await publish('dedup-in', 'after the period');
  await Promise.all(['dedup-in-sub', 'dedup-out-sub', 'bystander'].map(take));
  await push({ pushEndpoint: toolkit.addresses.functions.dedup });

  const classesOf = ({ classes }: PlanReport) =>
    Object.fromEntries(classes.map(({ name, count }) => [name, count]));
  const draft = await api('replay', { ...period, maxLiveAge: '1d' });
  assert.equal(draft.state, 'draft', JSON.stringify(draft));
  assert.deepEqual(classesOf(draft), { runs: 2, duplicate: 2, 'dead-letter': 1 });
  assert.equal(progressOf(await apply(draft)), '2 done');
  assert.deepEqual(
    [(await take('dedup-out-sub')).toSorted(), await take('bystander')],
    [['lost', 'lost too'], []],
  );
  assert.deepEqual(classesOf(await api('replay', period)), { duplicate: 4, 'dead-letter': 1 });
  const subscriptions = async () => (await pubsub.getSubscriptions())[0].map(({ name }) => name).join();
  assert.doesNotMatch(await subscriptions(), /replay-/);

  // An abandoned iterator simulates a process that died during its dry run.
  const span = { fromMs: Date.parse(from), toMs: toolkit.clock.now() };
  await desk.retained(desk.description.functions[0]!, 'replay-died', span)[Symbol.asyncIterator]().next();
  assert.match(await subscriptions(), /replay-died/);
  await toolkit.clock.advance(25 * 3_600_000);
  assert.doesNotMatch(await subscriptions(), /replay-/);
});

// This test runs last, so that no other test has to save or read its 10 MB message.
test('dead letter pages escape malicious content, and a 10 MB message downloads unchanged', async () => {
  const hostile = '<script>alert(1)</script>"\'\u001b[2J';
  const filler = Object.fromEntries(
    Array.from({ length: 96 }, (_, index) => [`${hostile}${index}`, hostile]),
  );
  const attributes = {
    ...filler,
    dedupId: hostile,
    deadLetterReason: hostile,
    deadLetterError: hostile,
    deadLetterConsumer: 'fifo',
  };
  const large = randomBytes(9_990_000);
  await Promise.all([hostile, large].map((data) => publish('dead-letters', data, attributes)));
  await shows('dead-letters/groups?consumer=fifo', /"count":2/);
  const { deadLetters } = await api<{ deadLetters: DeadLetter[] }>('dead-letters/list?consumer=fifo');
  for (const page of [
    'groups',
    'list',
    `edit?set=${encodeURIComponent(hostile)}`,
    ...deadLetters.map(({ id }) => `show?id=${id}`),
  ]) {
    const html = await text(`/desk/dead-letters/${page}`);
    assert.deepEqual(
      ['&lt;script&gt;alert', '<script>', '\u001b'].map((one) => html.includes(one)),
      [true, false, false],
      page,
    );
  }
  const file = await request(
    `/desk/dead-letters/data?id=${deadLetters.find(({ dataBytes }) => dataBytes === large.length)!.id}`,
  );
  assert.match(file.headers.get('content-disposition')!, /^attachment/);
  assert.ok(large.equals(await file.bytes()));
});

test('the Firestore outbox marks only the row that an operator skips', async () => {
  const store = firestoreOutbox(firestore, { rows: 'skipped-rows', streams: 'skipped-streams' });
  const [sequenceKey, message] = [randomUUID(), { topic: 'unused', data: Buffer.from('x'), attributes: {} }];
  await firestore.runTransaction(async (transaction) =>
    (await outbox(store).reserve(transaction, { sequenceKey })).add(message, message),
  );
  const { repair, skip } = relay(store, {
    async publish({ attributes }) {
      if (attributes['sequence'] === '2') throw new PermanentError('SCHEMA', 'refused');
      return '1';
    },
  });
  await assert.rejects(repair.republish(sequenceKey, { from: 1, to: 2 }));
  await skip(sequenceKey, 2);
  const rows = await store.after((await store.streamOf(sequenceKey))!, 0, 2);
  assert.deepEqual(
    rows.map(({ isSkipped }) => isSkipped),
    [undefined, true],
  );
});
