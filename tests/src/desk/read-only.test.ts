/**
 * A desk under a viewer's account, used by an editor, so that no role of ours refuses anything. The stack enforces the
 * policies of Pub/Sub. It has none for Firestore, whose answer to `roles/datastore.viewer` is a plan of faults here.
 * terraform/checks/src/desk.test.ts shows that the deployed account has only such roles, and no secret.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { inspect } from 'node:util';
import { PubSub } from '@google-cloud/pubsub';
import { startStack } from 'pubsub-guarantees-emulator';
import { parseDescription } from '#shared/desk/core/description.ts';
import { openDesk } from '#shared/desk/firestore.ts';
import { memoryRecords } from '#shared/fixtures/desk-records.ts';
import { ACTIONS, perform } from '#shared/desk/perform.ts';
import { silent } from '#shared/core/log.ts';
import { descriptionOf, healthyWorld } from './google-answers.ts';

const caller = 'serviceAccount:desk@shop.iam.gserviceaccount.com';
const stack = await startStack({ caller });
const environment = {
  FIRESTORE_EMULATOR_HOST: stack.addresses.firestore,
  PUBSUB_EMULATOR_HOST: stack.addresses.pubsub,
};
Object.assign(process.env, environment, { METADATA_SERVER_DETECTION: 'none' });
const description = {
  ...parseDescription(descriptionOf(healthyWorld())),
  localStack: stack.addresses.control,
};
const desk = openDesk(description, { environment, log: silent });
after(async () => {
  await desk.close();
  await stack.close();
});
stack.faults.set({
  rules: ['Commit', 'BatchWrite'].map((method) => ({
    service: 'firestore',
    method,
    action: { type: 'fail', code: 'PERMISSION_DENIED' },
  })),
});

/** The audit is the first write of every change. With its records in memory a change gets to the next service. */
const unaudited = { ...desk, records: memoryRecords(desk.clock) };

const EDITOR = { name: 'editor', how: 'test', role: 'editor' } as const;
const isDenied = (error: unknown): boolean => /PERMISSION_DENIED/.test(inspect(error, { depth: 5 }));

test('no page of the navigation tries to write', async () => {
  const pages = ACTIONS.filter(({ isInMenu }) => isInMenu);
  for (const { name } of pages)
    await perform(desk, EDITOR, name, name === 'lookup' ? { scheduleKey: 'k' } : {});
  assert.deepEqual(stack.faults.log(), []);
});

test('Firestore refuses every change at its first write', async (t) => {
  const changes = ACTIONS.filter((action) => 'outcome' in action);
  for (const { name, parameters } of changes) {
    const input = Object.entries(parameters)
      .filter(([, { isRequired }]) => isRequired)
      .map(([field, { choices, help }]) => [field, choices?.[0] ?? /\S+Z$/.exec(help)?.[0] ?? '7']);
    await assert.rejects(perform(desk, EDITOR, name, Object.fromEntries(input)), isDenied, name);
  }
  t.diagnostic(`${changes.length} changes were refused`);
});

test('past the audit, Pub/Sub refuses what the desk publishes and the subscription of a replay', async (t) => {
  const pubsub = new PubSub({ projectId: 'shop' });
  t.after(() => pubsub.close());
  const as = (role: string) => ({ bindings: [{ role: `roles/pubsub.${role}`, members: [caller] }] });
  for (const name of ['orders', 'return']) {
    const [topic] = await pubsub.createTopic({ name, messageRetentionDuration: { seconds: 86_400 } });
    await topic.iam.setPolicy(as('admin'));
    const [subscription] = await topic.createSubscription(`${name}-sub`);
    for (const { iam } of [topic, subscription]) await iam.setPolicy(as('viewer'));
  }
  const { result } = await perform(unaudited, EDITOR, 'doctor probe', {});
  assert.match(JSON.stringify(result), /"skipped".*PERMISSION_DENIED/);
  const [from, to] = [120_000, 60_000].map((agoMs) => new Date(Date.now() - agoMs).toISOString());
  await assert.rejects(perform(unaudited, EDITOR, 'replay', { consumer: 'orders', from, to }), isDenied);
  assert.equal((await pubsub.getSubscriptions())[0].length, 2);
});

test('past the audit, no change reaches jobs, because a viewer has no password of their database', async () => {
  for (const name of ['jobs relaunch', 'jobs discard'])
    await assert.rejects(perform(unaudited, EDITOR, name, { ids: ['1'] }), /no DATABASE_URL/);
});
