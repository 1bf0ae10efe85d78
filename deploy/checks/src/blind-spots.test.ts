/**
 * Runs every command of Desk against the description that `deploy` stores for a file without `desk`. `dev` provides the
 * services, without the subscriptions of the worker that it always adds. The tests build on each other.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { after, test } from 'node:test';
import { contextFor, silent, systemClock } from 'pubsub-guarantees';
import { keepDeadLetters, parseDescription, perform } from 'pubsub-guarantees/desk';
import { ACTIONS } from 'pubsub-guarantees/internal/desk';
import { openDesk } from 'pubsub-guarantees/desk/firestore';
import { until } from 'pubsub-guarantees-emulator';
import { gcloudArguments } from '../../src/deploy/gcloud/gcloud-arguments.ts';
import { load } from '../../src/config/config-fixture.ts';
import { startDev } from '../../../tests/src/app/dev-stack.ts';
import { SCRIPT } from './gcloud-project/project.ts';

const FILE = `project: my-shop
region: europe-west1
functions:
  orders-once: { kind: dedup, from: orders, to: orders-unique }
  reminders: { kind: delay, from: reminders, to: reminders-due }
  parcels: { kind: fifo, from: parcels, to: parcels-sorted }
desk: false
subscriptions:
  invoices: { topic: orders-unique }
  mailer: { topic: reminders-due }
  tracking: { topic: parcels-sorted }
`;
const OWNERS = ['orders-once', 'reminders', 'parcels', 'republisher'];
const TOPICS = OWNERS.map((name) => `${name}-dead-letters`);
const EDITOR = { name: 'editor', how: 'test', role: 'editor' } as const;

const dev = await startDev(FILE);
const { environment } = dev;
const localStack = environment['LOCAL_STACK_CONTROL'];
const storedText = execFileSync('bash', [
  SCRIPT,
  ...gcloudArguments(load(FILE), '.'),
  '--dry-run',
  '--describe',
]);
const desk = openDesk({ ...parseDescription(String(storedText)), localStack }, { environment, log: silent });
after(async () => {
  await desk.close();
  await dev.close();
});

async function callPubsub(method: string, path: string, body?: object) {
  const url = `http://${environment['PUBSUB_EMULATOR_HOST']}/v1/projects/my-shop/${path}`;
  const response = await fetch(url, { method, body: JSON.stringify(body) });
  assert.ok(response.ok, path);
  return response.json();
}

const publish = (topic: string, attributes: object) =>
  callPubsub('POST', `topics/${topic}:publish`, {
    messages: [{ data: btoa('{"customer":17}'), attributes }],
  });

async function takeMessages(id: string) {
  const options = { maxMessages: 10, returnImmediately: true };
  const { receivedMessages = [] } = await callPubsub('POST', `subscriptions/${id}:pull`, options);
  const ackIds = receivedMessages.map(({ ackId }) => ackId);
  if (ackIds.length > 0) await callPubsub('POST', `subscriptions/${id}:acknowledge`, { ackIds });
  return receivedMessages.map(({ message }) => message);
}

/** Causes a dead letter in each topic, and a gap at number 2 of the stream. */
async function causeDeadLetters(sequenceKey: string): Promise<void> {
  await publish('orders', { dedupId: '' });
  await publish('reminders', { delay: 'soon' });
  for (const sequence of ['1', '2nd', '3']) await publish('parcels', { sequenceKey, sequence });
  await publish('republisher-dead-letters', { deadLetterConsumer: 'reminders' });
  const hasOldMessage = async (id: string): Promise<boolean> => {
    const period = { fromMs: 0, toMs: Date.now(), stepMs: 60_000 };
    const points = await desk.cloud.series('oldest', `projects/my-shop/subscriptions/${id}`, period);
    return (points.at(-1)?.[1] ?? 0) > 0;
  };
  for (const id of TOPICS) await until(() => hasOldMessage(id), `no dead letter waits in ${id}`);
}

const ALL = { from: '2000-01-01T00:00:00Z' };
const STREAM = { keys: 'parcel-7' };
const reason = 'test';
const names = (...ids: readonly string[]) => ({ blindSpots: ids.map((id) => `${id}-dead-letters`) });
const NAMES_ALL = names(...OWNERS);
const fails = (error: RegExp) => ({ error });
/** For a result that no dead letter could change. */
const shows = (text: RegExp) => ({ text });

/** Each command's input and result while dead letters wait. */
const EXPECTED = {
  overview: [{}, NAMES_ALL],
  doctor: [{}, NAMES_ALL],
  lookup: [{ q: 'parcel-7#2' }, NAMES_ALL],
  'dead-letters groups': [{}, NAMES_ALL],
  'dead-letters list': [{ consumer: 'reminders' }, names('reminders', 'republisher')],
  'dead-letters export': [ALL, NAMES_ALL],
  'dead-letters relaunch': [{ key: 'parcel-7' }, NAMES_ALL],
  'dead-letters edit': [{ ...ALL, set: 'a=b' }, NAMES_ALL],
  'dead-letters discard': [ALL, NAMES_ALL],
  'dead-letters erase': [{ where: 'body:/customer=17' }, NAMES_ALL],
  erase: [{ where: 'body:/customer=17' }, NAMES_ALL],
  'dead-letters restore': [ALL, shows(/The selection is empty/)],
  'dead-letters show': [{ id: 'a' }, fails(/no dead letter a/)],
  'dead-letters data': [{ id: 'a' }, fails(/no dead letter a/)],
  'dead-letters resolve': [{ id: 'a' }, fails(/no dead letter a/)],
  'dead-letters fix': [{ id: 'a', attributes: 'a=b' }, fails(/no dead letter a/)],
  'streams list': [{}, names('parcels')],
  'streams show': [{ key: 'parcel-7' }, names('parcels')],
  'streams resume': [STREAM, names('parcels')],
  'streams skip': [STREAM, names('parcels')],
  'streams repair': [STREAM, names('parcels')],
  'streams fill': [{ key: 'parcel-7', number: 2, set: 'a=b' }, fails(/no return topic/)],
  'schedules list': [{}, shows(/No .*schedule/i)],
  'schedules show': [{ key: 'a' }, fails(/There is no schedule/)],
  'schedules move': [{ keys: 'a', by: '1h' }, shows(/not-pending/)],
  'schedules deliver': [{ keys: 'a' }, shows(/not-pending/)],
  'schedules cancel': [{ keys: 'a' }, shows(/not-pending/)],
  'delayed list': [{}, shows(/No message matches/)],
  'delayed cancel': [ALL, shows(/The selection is empty/)],
  'sagas list': [{}, shows(/saga/)],
  'sagas show': [{ instance: 'trip/1' }, fails(/There is no/)],
  'sagas retry': [{ saga: 'trip' }, fails(/no function of this kind/)],
  'sagas cancel': [{ saga: 'trip' }, fails(/no function of this kind/)],
  'sagas settle': [{ saga: 'trip', step: 'a', outcome: 'done' }, fails(/no function of this kind/)],
  'jobs list': [{}, shows(/DATABASE_URL/)],
  'jobs show': [{ id: '1' }, fails(/DATABASE_URL/)],
  'jobs relaunch': [{ ids: '1' }, fails(/DATABASE_URL/)],
  'jobs discard': [{ ids: '1' }, fails(/DATABASE_URL/)],
  replay: [{ consumer: 'parcels', ...ALL, to: '2000-01-02T00:00:00Z' }, fails(/"desk: false"/)],
  'plans list': [{}, shows(/Skip/)],
  'plans show': [{ id: 'a' }, fails(/no plan a/)],
  'plans apply': [{ id: 'a', reason }, fails(/no plan a/)],
  'plans pause': [{ id: 'a' }, fails(/no plan a/)],
  'plans resume': [{ id: 'a' }, fails(/no plan a/)],
  'plans stop': [{ id: 'a' }, fails(/no plan a/)],
  'outbox status': [{}, shows(/outbox/i)],
  'outbox resume': [{ key: 'a', reason }, shows(/not blocked/)],
  'outbox skip': [{ key: 'a', number: 1, reason }, shows(/Nothing was changed/)],
  'outbox reopen': [{ all: true, reason }, shows(/Nothing was changed/)],
  'counters advance': [{ key: 'a', to: 5, reason, consumer: 'parcels' }, fails(/no counter/)],
  traffic: [{}, shows(/Backlog/)],
  windows: [{}, shows(/parcels/)],
  'doctor probe': [{}, shows(/"desk: false"/)],
  audit: [{}, shows(/streams skip/)],
} as const;

/** Returns the page and the JSON of a command, or its error. */
const run = (name: string, input: object): Promise<Readonly<{ page: string; json?: string }>> =>
  perform(desk, EDITOR, name, input).then(
    ({ view, result }) => ({
      page: JSON.stringify(view).replaceAll('\\"', '"'),
      json: JSON.stringify(result),
    }),
    (error: Error) => ({ page: error.message }),
  );

async function assertNoWarning(): Promise<void> {
  for (const [name, [input, expected]] of Object.entries(EXPECTED)) {
    if (!('blindSpots' in expected)) continue;
    const { json = '' } = await run(name, input);
    const warning = /(blindSpots|Dead letters (are )?wait|could not check|uncheckedDeadLetters).{0,200}/;
    assert.equal(warning.exec(json)?.[0], undefined, name);
  }
}

test('this test knows every command of Desk', () => {
  assert.deepEqual(Object.keys(EXPECTED).toSorted(), ACTIONS.map(({ name }) => name).toSorted());
});

test('a healthy deployment with the worker gets no warning', assertNoWarning);

test('a healthy deployment without the worker gets no warning, but an empty list says what it omits', async () => {
  for (const id of TOPICS) await callPubsub('DELETE', `subscriptions/${id}-desk`);
  await assertNoWarning();
  const { page } = await run('dead-letters list', {});
  assert.match(page, /"desk: false".*parcels-dead-letters/);
  assert.doesNotMatch(page, /warning/);
});

test('while dead letters wait, each result is right, names their subscription or is an error', async (t) => {
  await causeDeadLetters('parcel-7');
  for (const { name } of ACTIONS)
    await t.test(name, async () => {
      const [input, expected] = EXPECTED[name];
      const { page, json } = await run(name, input);
      assert.equal(json === undefined, 'error' in expected, page);
      if (!('blindSpots' in expected)) return assert.match(page, expected.error ?? expected.text);
      for (const text of [page, json ?? ''])
        for (const id of expected.blindSpots)
          assert.match(text, new RegExp(`[Dd]ead letters[^.]* in [^.]*${id}`));
    });
});

test('another reader of a dead-letter topic is taken for a worker only after it has stored a dead letter', async () => {
  for (const id of TOPICS) {
    await takeMessages(id);
    await callPubsub('PUT', `subscriptions/our-${id}`, { topic: `projects/my-shop/topics/${id}` });
  }
  await assertNoWarning();
  await causeDeadLetters('parcel-8');
  const messagesByTopic = await Promise.all(TOPICS.map((id) => takeMessages(`our-${id}`)));
  assert.match((await run('dead-letters list', {})).page, /Dead letters wait in/);

  for (const [index, [{ messageId: id, data, attributes, publishTime }]] of messagesByTopic.entries()) {
    const message = { id, data: Buffer.from(data, 'base64'), attributes, publishTime: new Date(publishTime) };
    await keepDeadLetters(desk)(message, contextFor(systemClock(), { consumer: OWNERS[index] }));
  }
  await assertNoWarning();
});
