/**
 * Checks that malicious text is escaped on every page of the local and deployed Desk, in every read command, and in the
 * log. An output counts as tested only if it displays a field that contains all the injection payloads. The test lists
 * the other outputs by name, and checks that they are safe too.
 */
import assert from 'node:assert/strict';
import { generateKeyPairSync, sign } from 'node:crypto';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Firestore } from '@google-cloud/firestore';
import { startToolkit, until } from 'pubsub-guarantees-emulator';
import { deployedApp } from '../../../desk/src/deployed/app.ts';
import { readConfig } from '../../../desk/src/deployed/config.ts';
import { addressOf } from '../../../desk/src/operator/forms.ts';
import { terminalLine } from '../../../emulator/src/stack/log-line.ts';
import { runDesk } from '#shared/cli/run-desk.ts';
import { runJobs } from '#shared/cli/run-jobs.ts';
import { runOutbox } from '#shared/cli/run-outbox.ts';
import { runSagas } from '#shared/cli/run-sagas.ts';
import { runStreams } from '#shared/cli/run-streams.ts';
import { formatOutput } from '#shared/cli/usage.ts';
import type { PlanReport } from '#shared/desk/actions/plan-report.ts';
import { parseDescription } from '#shared/desk/core/description.ts';
import { type Desk, selectConsumer } from '#shared/desk/core/desk.ts';
import type { Call, Values } from '#shared/desk/core/view.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import { ACTIONS, perform } from '#shared/desk/perform.ts';
import { jsonLog } from '#shared/core/log.ts';
import { sagas } from '#shared/sagas/sagas.ts';
import {
  assertHarmlessInBrowser,
  assertHarmlessInTerminal,
  fieldsIn,
  hostile,
  PAYLOADS,
  PLANTED,
  plant,
  type Planted,
  withoutEntities,
} from './hostile-text.ts';

const EDITOR = { name: 'editor', how: 'test', role: 'editor' } as const;
const actionOf = (name: string) => ACTIONS.find((one) => one.name === name)!;

/**
 * Returns the Desk calls to test: one for every read-only action, and one that shows each kind of draft plan. Resolves
 * after the functions have stored all test data.
 */
async function readingCalls(desk: Desk): Promise<ReadonlyMap<string, Call>> {
  const ask = async (name: string, input: Values) => (await perform(desk, EDITOR, name, input)).result;
  const awaited = async (name: string, input: Values, what: RegExp): Promise<string> => {
    let found: RegExpExecArray | null = null;
    await until(async () => (found = what.exec(JSON.stringify(await ask(name, input)))) !== null, name);
    return found![1]!;
  };
  const ofDelay = { consumer: 'delay' };
  const id = await awaited('dead-letters list', ofDelay, /"id":"(\w+)"/);
  await awaited('lookup', { dedupId: hostile('dedupId') }, /"done"/);
  await awaited('lookup', { scheduleKey: hostile('scheduleKey') }, /"waiting"/);
  const delayedFilter = { ...ofDelay, where: `body:/customer=${hostile('customer')}` };
  await awaited('delayed list', delayedFilter, /"count":1/);
  await awaited('sagas list', {}, /"problems"/);
  const drafts: Readonly<Record<string, Values>> = {
    'streams resume': { consumer: 'fifo', state: 'blocked' },
    'schedules cancel': { ...ofDelay, keys: hostile('scheduleKey') },
    'delayed cancel': delayedFilter,
    'sagas retry': { saga: 'shipment' },
    'jobs discard': { role: 'mail' },
  };
  const plans = new Map<string, Call>();
  for (const [name, input] of Object.entries(drafts)) {
    const draft = (await ask(name, input)) as PlanReport;
    plans.set(`plans show of ${name}`, { action: 'plans show', input: { id: draft.id } });
  }
  const edit = {
    id: ((await ask('dead-letters edit', { ids: id, unset: hostile('name') })) as PlanReport).id,
  };
  await ask('plans apply', { ...edit, reason: hostile('why') });
  const inputs: Readonly<Record<string, Values>> = {
    'dead-letters show': { id },
    'dead-letters data': { id },
    'dead-letters export': ofDelay,
    'streams list': { consumer: 'fifo' },
    'streams show': { consumer: 'fifo', key: hostile('sequenceKey') },
    'schedules list': ofDelay,
    'schedules show': { ...ofDelay, key: hostile('scheduleKey') },
    'delayed list': delayedFilter,
    'sagas show': { instance: `shipment/${hostile('saga-id')}` },
    'jobs show': { id: '1' },
    'plans show': edit,
    lookup: { q: hostile('sequenceKey') },
  };
  const reading = ACTIONS.filter(({ outcome }) => outcome === undefined);
  return new Map([
    ...reading.map(({ name }) => [name, { action: name, input: inputs[name] ?? {} }] as const),
    ...plans,
  ]);
}

/** Calls that prefill the form of each modifying action with malicious text, as a crafted link could. */
const FORMS = ACTIONS.filter(({ outcome }) => outcome !== undefined).map(({ name, parameters }) => {
  const input = Object.fromEntries(Object.keys(parameters).map((field) => [field, hostile('address')]));
  return [name, { action: name, input }] as const;
});

const STACK_PAGES = [
  '',
  'publish',
  'topics',
  'subscriptions/demo-project/dedup-out-sub',
  'waiting',
  'streams',
  'documents',
  'documents?database=projects/demo-project/databases/(default)&path=pubsub-guarantees-outbox-streams',
  'faults',
  'log',
];

/** Returns a function that opens a page of the deployed app as an editor. */
function deployed(desk: Desk) {
  const aud = '/projects/1/locations/us-west1/services/desk';
  const config = readConfig({
    IAP_AUDIENCE: aud,
    DESK_DESCRIPTION: '{"version":1,"project":"shop","functions":[]}',
    DESK_ROLES: 'editor@example.com=editor',
    DESK_MODE: 'operate',
  });
  const { publicKey, privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const iat = Math.floor(Date.now() / 1_000);
  const claims = {
    iss: 'https://cloud.google.com/iap',
    aud,
    iat,
    exp: iat + 600,
    email: 'editor@example.com',
  };
  const signed = [{ alg: 'ES256' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  const signature = sign('sha256', Buffer.from(signed), { key, dsaEncoding: 'ieee-p1363' });
  const headers = { 'x-goog-iap-jwt-assertion': `${signed}.${signature.toString('base64url')}` };
  const app = deployedApp(desk, config, async () => publicKey);
  return async (path: string) => app.request(`https://desk.run.app${path}`, { headers });
}

type Outputs = Map<string, string>;

/** A page omits what it could not read in time, so a page without the text is reloaded. Every load is checked. */
const MAX_LOADS = 3;

async function pagesOf(
  open: (path: string) => Promise<Response>,
  calls: ReadonlyMap<string, Call>,
  more: readonly string[] = [],
): Promise<Outputs> {
  const paths = [
    ...[...calls, ...FORMS].map(([place, call]) => [place, addressOf(call)] as const),
    ...more.map((path) => [`/${path}`, `/desk/${path}`] as const),
  ];
  const pages: Outputs = new Map();
  for (const [place, path] of paths) {
    for (let load = 1; load <= MAX_LOADS; load += 1) {
      const response = await open(path);
      const text = await response.text();
      assert.equal(response.status, 200, place);
      if (response.headers.get('content-disposition')?.startsWith('attachment')) break;
      assertHarmlessInBrowser(text, place);
      pages.set(place, text);
      if (fieldsIn(text).length > 0) break;
    }
  }
  return pages;
}

async function commandsOf(
  desk: Desk,
  calls: ReadonlyMap<string, Call>,
  { ofJobs, streams }: Planted,
): Promise<Outputs> {
  const described = (consumer: string) => selectConsumer(desk.description.functions, consumer);
  const fifo = described('fifo');
  const ofSagas = sagas(desk.storesOf(described('saga')).sagas, {
    consumer: 'saga',
    topic: 'saga',
    publisher: desk.publisher,
  });
  const jobs = { ...ofJobs, migrate: async () => assert.fail() };
  const answers = {
    'streams list': await runStreams(streams, fifo, { kind: 'list', state: 'blocked', pageSize: 100 }),
    'streams inspect': await runStreams(streams, fifo, { kind: 'inspect', key: hostile('sequenceKey') }),
    'sagas list': await runSagas(ofSagas, { kind: 'list', options: {} }),
    'sagas inspect': await runSagas(ofSagas, { kind: 'inspect', saga: 'shipment', id: hostile('saga-id') }),
    'jobs list': await runJobs(jobs, { kind: 'list', query: { pageSize: 100 } }),
    'jobs show': await runJobs(jobs, { kind: 'show', id: '1' }),
    'jobs dead': await runJobs(jobs, { kind: 'dead', pageSize: 100 }),
    'jobs health': await runJobs(jobs, { kind: 'health', accepted: {} }),
    'outbox list': await runOutbox(desk.storesOf(fifo).outbox, { kind: 'list', limit: 100 }),
  };
  const outputs: Outputs = new Map();
  for (const json of [false, true]) {
    const keep = (command: string, output: string, isFile = false): void => {
      const place = json ? `${command} --json` : command;
      assertHarmlessInTerminal(output, place, isFile);
      if (json && !isFile) JSON.parse(output);
      outputs.set(place, output);
    };
    for (const [command, printed] of Object.entries(answers)) keep(command, formatOutput(printed, json));
    for (const [place, { action: name, input }] of calls) {
      let output = '';
      const write = (text: string | Uint8Array): void => void (output += String(text));
      const line = { action: actionOf(name), input, json, config: undefined, applyFor: undefined };
      await runDesk(desk, EDITOR, line, { isTerminal: true, write, progress: write });
      keep(`desk ${place}`, output, name === 'dead-letters data');
    }
  }
  return outputs;
}

/** Follows the skip link on a stream's page, submits the prefilled form, and returns the IDs in the draft plan. */
async function skippedFrom(page: string, control: string): Promise<readonly string[]> {
  const partOf = (markup: string, part: RegExp): string => withoutEntities(part.exec(markup)![1]!);
  const address = control + partOf(page, /href="(\/desk\/streams\/skip[^"]*)"/);
  const keys = partOf(await (await fetch(address)).text(), /name="keys"[^>]*>([^<]*)/);
  const body = new URLSearchParams({ keys, consumer: 'fifo' });
  const { url } = await fetch(`${control}/desk/streams/skip`, { method: 'POST', body });
  const draft = (await (await fetch(url.replace('/desk/', '/desk/api/v1/'))).json()) as PlanReport;
  return draft.items.map(({ id }) => id);
}

test('malicious text is escaped on every page, in every read command and in the log', async (t) => {
  const logged: string[] = [];
  const toolkit = await startToolkit({
    keepDeadLetters: true,
    outcomes: true,
    swept: [],
    sagas: fileURLToPath(new URL('../../../desk/src/browser/scene-sagas.ts', import.meta.url)),
    log: (line) => void logged.push(line),
  });
  const { control, pubsub: PUBSUB_EMULATOR_HOST, firestore: FIRESTORE_EMULATOR_HOST } = toolkit.addresses;
  Object.assign(process.env, {
    PUBSUB_EMULATOR_HOST,
    FIRESTORE_EMULATOR_HOST,
    METADATA_SERVER_DETECTION: 'none',
  });
  const description = parseDescription(await (await fetch(`${control}/guarantees.json`)).text());
  const opened = openDesk(description, {
    environment: process.env,
    log: jsonLog((line) => void logged.push(line)),
  });
  const firestore = new Firestore({ projectId: 'demo-project' });
  t.after(async () => {
    await Promise.all([opened.close(), firestore.terminate()]);
    await toolkit.close();
  });
  const planted = await plant(opened, firestore, opened.log);
  const desk = { ...opened, jobs: async () => planted.ofJobs };
  const calls = await readingCalls(desk);
  // Skips the `jobs show` page, because the local stack has no job database.
  const localCalls = new Map([...calls].filter(([place]) => place !== 'jobs show'));
  const local = await pagesOf((path) => fetch(control + path), localCalls, STACK_PAGES);
  const ofDeployed = await pagesOf(deployed(desk), calls);
  const commands = await commandsOf(desk, calls, planted);
  const logs: Outputs = new Map([
    ['for a terminal', logged.map((line) => terminalLine(line, 0)).join('\n')],
    ['as JSON', logged.join('\n')],
  ]);
  for (const [place, output] of logs) assertHarmlessInTerminal(output, `the log ${place}`);

  assert.deepEqual(await skippedFrom(local.get('streams show')!, control), [hostile('sequenceKey')]);

  const count = (what: string, outputs: Outputs, withoutText: readonly string[]): void => {
    const places = [...outputs.keys()];
    assert.deepEqual(
      places.filter((place) => fieldsIn(outputs.get(place)!).length === 0),
      withoutText,
      what,
    );
    const reached = places.length - withoutText.length;
    t.diagnostic(
      `${Object.keys(PAYLOADS).length} payloads × ${reached} ${what}; ${withoutText.length} more show no such text`,
    );
  };
  count('local pages', local, ['jobs list', 'traffic', 'windows', '/topics', '/documents', '/faults']);
  count('deployed pages', ofDeployed, ['traffic', 'windows']);
  const ofFigures = ['jobs health', 'desk traffic', 'desk windows'];
  const asJson = ['jobs health', 'desk traffic', 'desk windows'].map((name) => `${name} --json`);
  count('commands', commands, [...ofFigures, ...asJson]);
  count('forms of the log', logs, []);

  // The stream and job stores truncate error codes, so these two fields never contain all the injection payloads.
  const cut = ['job-code', 'stream-code'];
  const missingIn = (outputs: Outputs): readonly string[] => {
    const seen = fieldsIn([...outputs.values()].join());
    return [...PLANTED].filter((field) => !seen.includes(field) && !cut.includes(field));
  };
  assert.deepEqual([missingIn(ofDeployed), missingIn(commands)], [[], ['address']]);
  t.diagnostic(`planted in ${PLANTED.size} fields`);
});
