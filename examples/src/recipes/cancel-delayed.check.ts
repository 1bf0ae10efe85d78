/** Runs the commands of the runbook for wrong delayed messages as they are printed, with the real command line. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { suite, test, type TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { until } from 'pubsub-guarantees-emulator';
import { deriveTopology } from '../../../deploy/src/config/index.ts';
import { blocksRunBy } from '../code-blocks.ts';
import { type Program, type Shop, startShop } from './shop-fixture.ts';
import { MINUTE_MS, publishMessages } from './subscriber-fixture.ts';

const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const BIN = fileURLToPath(new URL('../../../shared/bin/pubsub-guarantees.js', import.meta.url));
const DRAFT_EXIT_CODE = 3;
/** Too large for a task. */
const LARGE_TEXT = 'x'.repeat(150_000);

const [count, draft, apply, stopCustomer, restore, edit, relaunch, list, discard, moveSchedules, ...unused] =
  blocksRunBy('docs/incidents/cancel-delayed-messages.md', import.meta.url);
assert.deepEqual(unused, [], 'the test must run every block');

/** It shares the delay queue with `reminders`. */
const OTHER_FUNCTION = 'offers: { kind: delay, from: offers, to: reminders-due }';

/** Each case extends the README's file, in which `reminders` is a `delay` function. */
const CASES = [
  { title: "the README's delay function", additions: `functions: { ${OTHER_FUNCTION} }` },
  {
    title: 'a delay function without Desk',
    additions: `desk: false\nfunctions: { ${OTHER_FUNCTION} }`,
    needsTopic: true,
  },
  {
    title: 'a pipeline function with Desk',
    additions: `functions: { reminders: { kind: pipeline }, ${OTHER_FUNCTION} }`,
  },
  {
    title: 'a delay function with DELAY_LEDGER: all',
    additions: `desk: false\nfunctions: { reminders: { env: { DELAY_LEDGER: all } }, ${OTHER_FUNCTION} }`,
    needsTopic: true,
  },
  {
    title: 'a library subscriber',
    additions: `desk: false\nfunctions: { reminders: null, ${OTHER_FUNCTION} }
subscribers: { reminders: { topic: reminders, later: true, once: true } }`,
  },
];

const SUBSCRIBER = `
  import { guarantees } from '${import.meta.resolve('pubsub-guarantees/app')}';
  guarantees().subscribe('reminders', (message) => console.log('received', JSON.stringify(message.json())));`;

type Reminder = Readonly<{ name: string; customer: number; text?: string }>;

const startWithVariables = ({ start, stack }: Shop, ...command: string[]): Program =>
  start(['env', ...Object.entries(stack.environment).map((entry) => entry.join('=')), ...command]);

async function callPubSub<Body>({ stack }: Shop, method: string, path: string, body?: object): Promise<Body> {
  const { control, project } = stack.addresses;
  const request = { method, ...(body && { body: JSON.stringify(body) }) };
  const response = await fetch(`${control}/v1/projects/${project}/${path}`, request);
  assert.equal(response.status, 200, path);
  return (await response.json()) as Body;
}

/** `dev` gives every function a return topic. This removes those that a deployment lacks, and writes its description. */
async function matchDeployment(shop: Shop): Promise<void> {
  const deployedTopics = deriveTopology(shop.stack.config).functions.map(({ returnTopic }) => returnTopic);
  const response = await fetch(`${shop.stack.addresses.control}/guarantees.json`);
  const description = (await response.json()) as { functions: { returnTopic?: string }[] };
  for (const entry of description.functions) {
    if (deployedTopics.includes(entry.returnTopic)) continue;
    await callPubSub(shop, 'DELETE', `topics/${entry.returnTopic}`);
    delete entry.returnTopic;
  }
  writeFileSync(shop.path('deployed.json'), JSON.stringify(description));
}

/** Returns the script's standard output. */
async function runDesk(shop: Shop, script: string, exitCode: number): Promise<string> {
  const alias = `desk() { "${process.execPath}" "${BIN}" desk "$@" --config deployed.json; }`;
  const { lines, ended } = startWithVariables(shop, 'sh', '-ec', `${alias}\n${script}`);
  assert.equal(await ended, exitCode, [script, ...lines, ...shop.errors.slice(-10)].join('\n'));
  return lines.join('\n');
}

/** Returns a function that lists everything that `mailer` and the library subscriber have received. */
function watchArrivals(shop: Shop): () => Promise<readonly Reminder[]> {
  type Pulled = { receivedMessages?: { ackId: string; message: { data: string } }[] };
  const subscriber =
    'reminders' in shop.stack.config.subscribers
      ? startWithVariables(shop, process.execPath, '--conditions=source', '-e', SUBSCRIBER)
      : undefined;
  const pulled: string[] = [];
  return async () => {
    const request = { maxMessages: 100, returnImmediately: true };
    const { receivedMessages = [] } = await callPubSub<Pulled>(
      shop,
      'POST',
      'subscriptions/mailer:pull',
      request,
    );
    for (const { ackId, message } of receivedMessages) {
      pulled.push(atob(message.data));
      await callPubSub(shop, 'POST', 'subscriptions/mailer:acknowledge', { ackIds: [ackId] });
    }
    const handled = subscriber?.lines.flatMap((line) => /^received (.*)/.exec(line)?.[1] ?? []) ?? [];
    return [...pulled, ...handled].map((text) => JSON.parse(text) as Reminder);
  };
}

async function followRunbook(
  t: TestContext,
  { additions, needsTopic }: (typeof CASES)[number],
): Promise<void> {
  const shop = await startShop(t, additions);
  const { clock, addresses, topology } = shop.stack;
  await matchDeployment(shop);
  const readArrivals = watchArrivals(shop);
  const published = new Map<string, Reminder>();
  const queuedTasks = async (): Promise<number> => {
    const response = await fetch(`${addresses.control}/v2/${topology.queues.delay}/tasks`);
    return ((await response.json()) as { tasks?: object[] }).tasks?.length ?? 0;
  };
  async function publish(topic: string, reminder: Reminder, attributes: object = { delay: '1d' }) {
    published.set(reminder.name, reminder);
    const data = btoa(JSON.stringify(reminder));
    await publishMessages(shop, topic, [{ data, attributes: { dedupId: reminder.name, ...attributes } }]);
    await until(async () => (await queuedTasks()) === published.size, `${reminder.name} has a task`, 100);
  }

  await publish('reminders', { name: 'earlier', customer: 1 });
  await publish('reminders', { name: 'closed-earlier', customer: 17, text: LARGE_TEXT });
  await clock.advance(MINUTE_MS);
  const releasedMs = clock.now();
  const tomorrow = new Date(releasedMs + DAY_MS).toISOString();
  await publish('reminders', { name: 'wrong', customer: 2 });
  await publish('reminders', { name: 'wrong-date', customer: 170 }, { deliverAt: tomorrow });
  await publish('reminders', { name: 'wrong-large', customer: 3, text: LARGE_TEXT });
  await publish('reminders', { name: 'closed', customer: 17 });
  await publish('reminders', { name: 'schedule', customer: 4 }, { delay: '1d', scheduleKey: 'reminder-4' });
  await publish('offers', { name: 'offer', customer: 17 });
  await clock.advance(20 * MINUTE_MS);
  await publish('reminders', { name: 'later-large', customer: 5, text: LARGE_TEXT });

  let plan = '';
  const run = (block: string | undefined, { extraOptions = '', exitCode = 0 } = {}): Promise<string> =>
    runDesk(
      shop,
      `${block?.trimEnd()} ${extraOptions}`
        .replace('2030-01-31T10:00:00Z', new Date(releasedMs).toISOString())
        .replace('2030-01-31T10:20:00Z', new Date(releasedMs + 20 * MINUTE_MS).toISOString())
        .replace(/(CANCEL_)?PLAN/, plan),
      exitCode,
    );
  assert.match(await run(stopCustomer), /Items +2 done/);
  assert.match(await run(count), /Messages +3\n/);
  plan =
    /^Plan (\w+):/m.exec(await run(draft, { exitCode: DRAFT_EXIT_CODE }))?.[1] ??
    assert.fail('the draft must print its ID');
  assert.match(await run(apply), /Items +3 done/);
  assert.match(await run(count), /Messages +0\n/);

  assert.match(await run(restore), /Items +3 done/);
  assert.match(await run(edit), /Items +3 done/);
  if (needsTopic) assert.match(await run(relaunch), /^no-topic +3 /m);
  assert.match(
    await run(relaunch, { extraOptions: needsTopic ? '--topic reminders' : '' }),
    /Items +3 sent \(unconfirmed\)/,
  );
  assert.match(await run(list), /Messages +5\n/);
  assert.match(await run(discard), /Items +3 done/);
  assert.match(await run(moveSchedules), /Items +1 done/);

  const expected: string[] = [];
  async function assertArrivals(afterMs: number, ...names: string[]): Promise<void> {
    await clock.advance(releasedMs + afterMs - clock.now());
    expected.push(...names);
    await until(async () => (await readArrivals()).length >= expected.length, names.join(), 100);
    const arrivals = await readArrivals();
    assert.deepEqual(arrivals.map(({ name }) => name).toSorted(), expected.toSorted());
    for (const arrival of arrivals) assert.deepEqual(arrival, published.get(arrival.name));
  }
  await assertArrivals(HOUR_MS - MINUTE_MS);
  await assertArrivals(HOUR_MS + 10 * MINUTE_MS, 'wrong', 'wrong-date', 'wrong-large');
  await assertArrivals(DAY_MS - HOUR_MS);
  await assertArrivals(DAY_MS + HOUR_MS, 'earlier', 'offer', 'later-large');
  await assertArrivals(2 * DAY_MS + HOUR_MS, 'schedule');
}

// The cases run together, because each spends half a minute waiting for its plans.
void suite('the runbook stops and corrects only the wrong messages', { concurrency: true }, () => {
  for (const testCase of CASES) void test(`of ${testCase.title}`, (t) => followRunbook(t, testCase));
});
