/**
 * Stops the Terraform route's replacement of a subscription after each step, with real messages. deploy-moves.check.ts
 * does that once with Google's provider, and gcloud-moves.test.ts tests the gcloud route.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { readInterruptedPrecautions, subscribeEarly } from '../../../src/deploy/plan/early-subscriptions.ts';
import { findKeptSubscriptions } from '../../../src/deploy/plan/kept-subscriptions.ts';
import type { Plan } from '../../../src/deploy/plan/plan.ts';
import { FILTERS, ORDERS, P, type RealMessages, realMessages } from './real-messages.ts';

/** The settings of the subscriber in the config file. */
type Edit = Readonly<{ name: string; filter: string; isOrdered?: boolean }>;

const ORIGINAL: Edit = { name: 'billing', filter: FILTERS.first };
const EDITED: Edit = { name: 'billing', filter: FILTERS.edited };
const THIRD: Edit = { name: 'billing', filter: FILTERS.third };
const renamed = (edit: Edit): Edit => ({ ...edit, name: 'billing-2' });

/** Makes `steps` changes, and then no call. A message is published after each change. */
class KilledClient extends GoogleProject {
  readonly #messages: RealMessages;
  #steps: number;

  constructor(messages: RealMessages, steps: number) {
    super(
      'demo-project',
      { getToken: undefined, customEndpoint: () => messages.endpoint },
      { retriesFor: () => 0 },
    );
    this.#messages = messages;
    this.#steps = steps;
  }

  override async send(...call: Parameters<GoogleProject['send']>): ReturnType<GoogleProject['send']> {
    if (this.#steps === 0) throw new Error('Killed.');
    const reply = await super.send(...call);
    if (call[0] === 'GET') return reply;
    this.#steps--;
    await this.#messages.publish();
    return reply;
  }
}

/** Plans like Terraform, whose state has the subscription `billing`. A pending subscription is imported. */
async function planFor(google: GoogleProject, { name, filter, isOrdered = false }: Edit): Promise<Plan> {
  const read = async (id: string) => google.get('pubsub', `${P}/subscriptions/${id}`);
  const inState = await read('billing');
  const live = inState ?? (await read(name));
  const before = live && {
    name: String(live['name']).split('/').at(-1),
    topic: ORDERS,
    filter: live['filter'],
    enable_message_ordering: live['enableMessageOrdering'] === true,
    effective_labels: live['labels'],
    retry_policy: live['retryPolicy'] ? [live['retryPolicy']] : [],
  };
  const after = { name, topic: ORDERS, filter, enable_message_ordering: isOrdered };
  const isKept =
    before?.name === name && before.filter === filter && before.enable_message_ordering === isOrdered;
  const changed = isKept ? ['update'] : ['delete', 'create'];
  const resource = {
    address: 'module.subscribers["billing"].google_pubsub_subscription.pull["main"]',
    type: 'google_pubsub_subscription',
  };
  const deletion = { actions: ['delete'], before: { name: 'billing' }, after: null };
  return {
    resource_changes: [
      { ...resource, change: { actions: live ? changed : ['create'], before: before ?? null, after } },
    ],
    resource_drift: inState ? [] : [{ ...resource, change: deletion }],
  };
}

/** Messages are also published while no run is active. */
async function deployAndKill(messages: RealMessages, edit: Edit, steps: number): Promise<void> {
  await subscribeEarly(new KilledClient(messages, steps), await planFor(messages.google, edit)).catch(
    (error: Error) => assert.match(error.message, /Killed/),
  );
  await messages.publish();
  const live = await messages.google.get<{ retryPolicy?: object }>('pubsub', `${P}/subscriptions/billing`);
  // Only the first subscription has a retry policy.
  if (live?.retryPolicy) messages.forgetRejected();
}

async function assertRerunLosesNothing(messages: RealMessages, edit: Edit): Promise<void> {
  await subscribeEarly(messages.google, await planFor(messages.google, edit));
  await messages.assertAllArrive(edit.name, edit.filter);
}

const RERUNS = [
  ['the same edit', EDITED],
  ['the edit reverted', ORIGINAL],
  ['a third filter', THIRD],
  ['a third filter and another ID', renamed(THIRD)],
] as const;

for (const [rerun, edit] of RERUNS) {
  // The fifth step, the deletion of the snapshot, completes the replacement.
  for (const steps of edit === EDITED ? [1, 2, 3, 4, 5] : [1, 2, 3, 4]) {
    test(`a rerun with ${rerun} loses no message if a change of the filter is killed after step ${steps}`, async (t) => {
      const messages = await realMessages(t, 'billing');
      await deployAndKill(messages, EDITED, steps);
      await assertRerunLosesNothing(messages, edit);
    });
  }

  test(`a rerun with ${rerun} finishes the move that release 0.16.0 has left`, async (t) => {
    const messages = await realMessages(t, 'billing');
    const subscription = `${P}/subscriptions/billing`;
    const labels = { 'pubsub-guarantees-pending': 'replacement' };
    for (const [method, path, body] of [
      ['PUT', `${P}/snapshots/pubsub-guarantees-move-billing`, { subscription }],
      ['DELETE', subscription],
      ['PUT', subscription, { topic: ORDERS, filter: FILTERS.edited, labels }],
    ] as const) {
      await messages.google.send(method, 'pubsub', path, body);
      await messages.publish();
    }
    await assertRerunLosesNothing(messages, edit);
  });
}

for (const [rerun, edit] of [
  ['the revert', ORIGINAL],
  ['a change of the ID', renamed(THIRD)],
] as const) {
  for (const steps of [1, 2, 3]) {
    test(`no message is lost if ${rerun} after a killed replacement is killed too, after step ${steps}`, async (t) => {
      const messages = await realMessages(t, 'billing');
      await deployAndKill(messages, EDITED, 3);
      await deployAndKill(messages, edit, steps);
      await assertRerunLosesNothing(messages, { ...edit, filter: FILTERS.third });
    });
  }
}

for (const [rerun, edit, lastStep] of [
  ['the same edit', renamed(EDITED), 5],
  ['a third filter', renamed(THIRD), 4],
] as const) {
  for (let steps = 1; steps <= lastStep; steps++) {
    test(`a rerun with ${rerun} loses no message if a change of the ID is killed after step ${steps}`, async (t) => {
      const messages = await realMessages(t, 'billing');
      await deployAndKill(messages, renamed(EDITED), steps);
      await assertRerunLosesNothing(messages, edit);
    });
  }
}

const listIds = async ({ google }: RealMessages) =>
  (await google.list<{ name: string }>('pubsub', `${P}/subscriptions`, 'subscriptions'))?.map(({ name }) =>
    name.split('/').at(-1),
  );

for (const [rerun, edit] of [
  ['a revert', ORIGINAL],
  ['a third ID', { ...ORIGINAL, name: 'billing-3' }],
] as const) {
  // The second step creates the new ID, and the fifth deletes the old ID.
  for (const steps of [2, 3, 4, 5]) {
    test(`${rerun} loses no message and leaves no subscription if a change of the ID is killed after step ${steps}`, async (t) => {
      const messages = await realMessages(t, 'billing');
      await deployAndKill(messages, renamed(ORIGINAL), steps);
      await assertRerunLosesNothing(messages, edit);
      assert.deepEqual(await listIds(messages), [edit.name]);
    });
  }
}

for (const [rerun, edit] of [
  ['the revert', ORIGINAL],
  ['the new ID', renamed(ORIGINAL)],
] as const) {
  for (const steps of [1, 2, 3, 4]) {
    test(`a rerun with ${rerun} loses no message if the revert of an ID is killed after step ${steps}`, async (t) => {
      const messages = await realMessages(t, 'billing');
      await deployAndKill(messages, renamed(ORIGINAL), 5);
      await deployAndKill(messages, ORIGINAL, steps);
      await assertRerunLosesNothing(messages, edit);
      assert.deepEqual(await listIds(messages), [edit.name]);
    });
  }
}

test('a revert of an ID stops if it adds ordering, and its remedy keeps the backlog', async (t) => {
  const messages = await realMessages(t, 'billing', { enableMessageOrdering: true });
  await deployAndKill(messages, renamed(ORIGINAL), 5);
  await assert.rejects(
    subscribeEarly(messages.google, await planFor(messages.google, { ...ORIGINAL, isOrdered: true })),
    /billing-2.*First deploy without `orderingKeys`/s,
  );
  await assertRerunLosesNothing(messages, ORIGINAL);
});

test('a revert of an ID keeps the new subscription if another subscriber now reads it', async (t) => {
  const messages = await realMessages(t, 'billing');
  await deployAndKill(messages, renamed(ORIGINAL), 4);
  const { resource_changes: changes = [] } = await planFor(messages.google, ORIGINAL);
  const input = { subscribers: { audit: { topic: 'orders', subscription: 'billing-2', existing: true } } };
  const topology = {
    address: 'module.guarantees.terraform_data.topology',
    type: 'terraform_data',
    change: { actions: ['update'], before: {}, after: { input } },
  };
  await subscribeEarly(messages.google, { resource_changes: [...changes, topology] });
  await messages.assertAllArrive('billing-2', FILTERS.first);
});

for (const steps of [1, 2, 3, 4]) {
  test(`a revert loses no message if the removal of ordering is killed after step ${steps}`, async (t) => {
    const messages = await realMessages(t, 'billing', { enableMessageOrdering: true });
    await deployAndKill(messages, ORIGINAL, steps);
    await assertRerunLosesNothing(messages, { ...ORIGINAL, isOrdered: true });
  });
}

test('a revert repeats no message that the old subscription has delivered since the snapshot', async (t) => {
  const messages = await realMessages(t, 'billing');
  const { google } = messages;
  await deployAndKill(messages, EDITED, 1);
  const call = async (method: string, body: object) =>
    google.send('POST', 'pubsub', `${P}/subscriptions/billing:${method}`, body);
  const pull = async () =>
    ((await call('pull', { maxMessages: 100, returnImmediately: true }))['receivedMessages'] ?? []) as {
      ackId: string;
    }[];
  await call('acknowledge', { ackIds: (await pull()).map(({ ackId }) => ackId) });
  await subscribeEarly(google, await planFor(google, ORIGINAL));
  assert.deepEqual(await pull(), []);
});

test('a subscription that an operator has created again gets the backlog', async (t) => {
  const messages = await realMessages(t, 'billing');
  await deployAndKill(messages, EDITED, 2);
  await messages.google.send('PUT', 'pubsub', `${P}/subscriptions/billing`, {
    topic: ORDERS,
    filter: FILTERS.first,
  });
  await assertRerunLosesNothing(messages, ORIGINAL);
});

test('a rerun still finds the pause of a subscription that was replaced', async (t) => {
  const { google } = await realMessages(t, 'billing');
  const deadLetters = `${P}/topics/billing-dead-letters`;
  await google.send('PUT', 'pubsub', deadLetters, {});
  const [resource = assert.fail()] = (await planFor(google, EDITED)).resource_changes ?? [];
  const after = {
    ...resource.change.after,
    ack_deadline_seconds: 600,
    dead_letter_policy: [{ dead_letter_topic: deadLetters, max_delivery_attempts: 10 }],
  };
  const planWith = (change: object): Plan => ({
    resource_changes: [{ ...resource, change: { ...resource.change, ...change } }],
  });
  await subscribeEarly(google, planWith({ after }), { billing: { paused: true } });

  type Live = Readonly<{ ackDeadlineSeconds: number; deadLetterPolicy?: { deadLetterTopic: string } }>;
  const live = await google.get<Live>('pubsub', `${P}/subscriptions/billing`);
  const rerun = planWith({
    actions: ['update'],
    before: {
      ack_deadline_seconds: live?.ackDeadlineSeconds,
      dead_letter_policy: [{ dead_letter_topic: live?.deadLetterPolicy?.deadLetterTopic }],
    },
    after: { ...after, push_config: [{ push_endpoint: 'https://worker.example' }] },
  });
  assert.deepEqual(findKeptSubscriptions('demo-project', rerun).kept, { billing: { paused: true } });
});

test('a rerun finds the pause and the raised retention of a subscription that was only deleted', async (t) => {
  const messages = await realMessages(t, 'billing');
  const { google } = messages;
  const kept = { billing: { paused: true, retention: '864000s' } };
  const plan = await planFor(google, EDITED);
  const withPolicy = ({ resource_changes: changes = [] }: Plan): Plan => ({
    resource_changes: changes.map((each) => ({
      ...each,
      change: {
        ...each.change,
        after: {
          ...each.change.after,
          dead_letter_policy: [],
          retry_policy: [],
          message_retention_duration: '604800s',
        },
      },
    })),
  });
  await assert.rejects(subscribeEarly(new KilledClient(messages, 2), withPolicy(plan), kept), /Killed/);
  const rerun = withPolicy(await planFor(google, EDITED));
  assert.deepEqual(rerun.resource_changes?.[0]?.change.actions, ['create']);
  const interrupted = await readInterruptedPrecautions(google, rerun);
  assert.deepEqual(findKeptSubscriptions('demo-project', rerun, interrupted).kept, kept);
});
