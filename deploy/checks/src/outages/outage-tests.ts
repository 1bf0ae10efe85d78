/**
 * Takes the README's functions, an ordered `dedup` and a `pipeline` through one outage after another. They run on the
 * local stack with the settings of a deployment, Pub/Sub's push backoff and a real Redis. Nobody intervenes.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { type DevStack, startDevStack } from '../../../../emulator/src/commands/dev/stack.ts';
import { loadConfig } from '../../../src/config/index.ts';
import { listDeadLetters, recordDeadLetters } from '../../../../emulator/src/project/topics.ts';
import { hasRedisServer } from '../../../../emulator/src/stack/redis-server.ts';
import { opens } from '../evaluate-alert.ts';
import { readPlan } from '../plans.ts';
import { type Publish, Traffic } from './traffic.ts';

const MINUTE_MS = 60_000;
const RECOVERY_MINUTES = 15;
/** A message of this age has just failed for the eighth time, and now waits for the longest backoff. */
const WORST_AGE_MS = (10 + 20 + 40 + 80 + 160 + 320 + 600 + 1) * 1_000;

/** `planned` is the push subscription of a function of the same kind in the recorded plan. */
const FUNCTIONS = [
  { name: 'orders-once', from: 'orders', reader: 'invoices', planned: 'orders-once-push' },
  { name: 'reminders', from: 'reminders', reader: 'mailer', planned: 'reminders-push' },
  { name: 'parcels', from: 'parcels', reader: 'tracking', planned: 'ledger-fifo-push' },
  { name: 'accounts', from: 'accounts', reader: 'ledger', planned: 'orders-once-push' },
  { name: 'events', from: 'events', reader: 'audit', planned: 'payments-pipe-push' },
];

function configText(): string {
  const readme = readFileSync(new URL('../../../../README.md', import.meta.url), 'utf8');
  const [, functions, subscriptions] =
    /^(project:[^`]*^functions:[^`]*)^(subscriptions:[^`]*)/m.exec(readme) ?? [];
  return `${functions}  accounts: { kind: dedup, from: accounts, to: accounts-unique, orderingKeys: true }
  events: { kind: pipeline, from: events, to: events-ready, store: redis }
${subscriptions}  ledger: { topic: accounts-unique }
  audit: { topic: events-ready }
stores: { redis: {} }
`;
}

type Outage = Readonly<{
  setDown(stack: DevStack, isDown: boolean): unknown;
  /** The functions whose backlog alert must open. The others work, or keep their messages in streams and tasks. */
  alerted: readonly string[];
}>;

const failCalls =
  (...rules: readonly object[]): Outage['setDown'] =>
  ({ faults }, isDown) =>
    faults.set({ rules: isDown ? rules.map((rule) => ({ ...rule, action: { type: 'fail' } })) : [] });

const OUTAGES = {
  'the functions': {
    setDown: ({ functions }, isDown) => (isDown ? functions.kill() : functions.start()),
    alerted: FUNCTIONS.map(({ name }) => name),
  },
  Firestore: { setDown: failCalls({ service: 'firestore' }), alerted: FUNCTIONS.map(({ name }) => name) },
  Redis: {
    // Redis rejects every write, as a primary that has lost its replica does.
    // Each call to a stopped server would wait in real time.
    setDown: ({ environment }, isDown) =>
      execFileSync('redis-cli', [
        '-u',
        `${environment['REDIS_URL']}`,
        'CONFIG',
        'SET',
        'min-replicas-to-write',
        isDown ? '1' : '0',
      ]),
    alerted: ['events'],
  },
  'the output topics': {
    setDown: (stack, isDown) => {
      const topics = stack.topology.functions.flatMap(({ targets }) => targets);
      failCalls(...topics.map((topic) => ({ service: 'pubsub', resource: `*/topics/${topic}` })))(
        stack,
        isDown,
      );
    },
    alerted: ['orders-once', 'accounts', 'events'],
  },
  'Cloud Tasks': { setDown: failCalls({ service: 'tasks' }), alerted: ['reminders', 'events'] },
} satisfies Readonly<Record<string, Outage>>;

const publisherOf =
  ({ addresses }: DevStack): Publish =>
  async (topic, text, attributes, orderingKey) => {
    const body = JSON.stringify({ messages: [{ data: btoa(text), attributes, orderingKey }] });
    const url = `${addresses.control}/v1/projects/${addresses.project}/topics/${topic}:publish`;
    const response = await fetch(url, { method: 'POST', body });
    assert.ok(response.ok, await response.text());
  };

const waitingIn = ({ looks, addresses }: DevStack, subscription: string) =>
  looks.pubsub?.waiting(`projects/${addresses.project}/subscriptions/${subscription}`, Infinity) ?? [];

/** Advances by whole minutes, with the deployment's sweep after each. Returns the functions whose backlog alert is then open. */
async function watchBacklogs(stack: DevStack, minutes: number): Promise<readonly string[]> {
  const backlogs = FUNCTIONS.map((each) => ({ ...each, ages: [] as number[] }));
  for (let minute = 0; minute < minutes; minute += 1) {
    await stack.clock.advance(MINUTE_MS);
    const nowMs = stack.clock.now();
    for (const { name, ages } of backlogs)
      ages.push((nowMs - (waitingIn(stack, `${name}-push`)[0]?.publishTimeMs ?? nowMs)) / 1_000);
  }
  const alerts = (await readPlan('complete')).resources.filter(({ address }) =>
    address.includes('alert_policy.backlog['),
  );
  const metric = 'pubsub.googleapis.com/subscription/oldest_unacked_message_age';
  return backlogs.flatMap(({ name, planned, ages }) => {
    const labels = { 'resource.labels.subscription_id': planned };
    const series = { metric, resource: 'pubsub_subscription', labels, points: ages };
    return alerts.some(({ values }) => opens(values, [series])) ? [name] : [];
  });
}

async function playOutage(
  stack: DevStack,
  name: string,
  { setDown, alerted }: Outage,
  hours: number,
): Promise<void> {
  const { clock } = stack;
  const traffic = new Traffic(name, publisherOf(stack));
  const advanceTo = (atMs: number) => clock.advance(Math.max(atMs - clock.now(), 0));
  const assertDelivered = (when: string): void => {
    for (const { from, reader } of FUNCTIONS) {
      const texts = waitingIn(stack, reader).map(({ message }) => Buffer.from(message.data).toString());
      const { received, expected } = traffic.compare(from, texts);
      assert.deepEqual({ when, reader, received }, { when, reader, received: expected });
    }
    for (const consumer of [...FUNCTIONS.map((each) => each.name), 'republisher'])
      assert.deepEqual(listDeadLetters(stack, consumer), []);
  };
  const startMs = clock.now() + MINUTE_MS;
  const endMs = startMs + hours * 60 * MINUTE_MS;
  await traffic.publishRound();
  await traffic.schedule('due-in-the-outage', endMs - 30 * MINUTE_MS, { isWanted: true });
  await traffic.schedule('canceled', endMs + 12 * MINUTE_MS, { isWanted: false });
  // Two occurrences are due during the outage. Of more, a schedule would deliver only the first and the newest.
  await traffic.repeat(hours > 24 ? 'day' : 'hour', 3, endMs + 10 * MINUTE_MS);
  await advanceTo(startMs);

  await setDown(stack, true);
  try {
    await traffic.cancel('canceled');
    await traffic.schedule('set-in-the-outage', endMs + 12 * MINUTE_MS, { isWanted: true });
    await traffic.publishRound();
    assert.deepEqual(
      await watchBacklogs(stack, 15),
      alerted,
      'the backlog alerts must open within 15 minutes',
    );
    for (const atMs of [(startMs + endMs) / 2, (startMs + 3 * endMs) / 4, endMs - WORST_AGE_MS]) {
      await advanceTo(atMs);
      await traffic.publishRound();
    }
    await advanceTo(endMs);
  } finally {
    await setDown(stack, false);
  }

  await traffic.publishRound();
  await watchBacklogs(stack, RECOVERY_MINUTES);
  assertDelivered('15 minutes after the recovery');
  await clock.advance(60 * MINUTE_MS);
  assert.deepEqual(await watchBacklogs(stack, 2), [], 'the backlog alerts must close');
  assertDelivered('an hour later');
}

/** Registers a test for each outage. They share one stack. */
export function outageTests(hours: number, names = Object.keys(OUTAGES) as (keyof typeof OUTAGES)[]): void {
  const skip = !hasRedisServer() && 'needs redis-server on this machine';
  void describe(`${hours} hours under traffic`, { skip }, () => {
    let stack: DevStack;
    let folder: string;
    before(async () => {
      folder = mkdtempSync(join(tmpdir(), 'outages-'));
      const file = join(folder, 'pubsub-guarantees.yaml');
      writeFileSync(file, configText());
      stack = await startDevStack(loadConfig(file), { portBase: 0, pushBackoff: true });
      // A slow machine must not use up the time for the recovery.
      stack.clock.freeze();
      await recordDeadLetters(stack);
    });
    after(async () => {
      await stack?.close();
      rmSync(folder, { recursive: true });
    });
    for (const name of names)
      void test(`after an outage of ${name}, every message arrives once, in order and within 15 minutes`, () =>
        playOutage(stack, name, OUTAGES[name], hours));
  });
}
