/**
 * Tests that Google's permissions alone keep a read-only Desk from making changes. Desk runs with a read-only service
 * account. Its user is an editor, so Desk's own role checks reject nothing.
 *
 * The local stack enforces IAM policies for Pub/Sub but not for Firestore, so fault rules simulate
 * `roles/datastore.viewer`. deploy/checks/src/desk.test.ts checks that the deployed account has only read-only
 * roles, and no secret.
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
import { descriptionOf, healthyWorld } from './google-responses.ts';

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

/**
 * A Desk that keeps its audit records in memory. Every change writes an audit record first, so Firestore would
 * otherwise deny the change before it reaches any other service.
 */
const unaudited = { ...desk, records: memoryRecords(desk.clock) };

const EDITOR = { name: 'editor', how: 'test', role: 'editor' } as const;
const isDenied = (error: unknown): boolean => /PERMISSION_DENIED/.test(inspect(error, { depth: 5 }));

test('no page in the navigation menu writes to Firestore', async () => {
  // Opening the page of a draft only shows its form.
  const pages = ACTIONS.filter(({ isInMenu, isDraft }) => isInMenu && !isDraft);
  for (const { name } of pages)
    await perform(desk, EDITOR, name, name === 'lookup' ? { scheduleKey: 'k' } : {});
  assert.deepEqual(stack.faults.log(), []);
});

test("with a viewer's service account, Firestore denies every modifying Desk action at its first write", async (t) => {
  const changes = ACTIONS.filter((action) => 'outcome' in action);
  for (const { name, parameters } of changes) {
    const input = Object.entries(parameters)
      .filter(([, { isRequired }]) => isRequired)
      .map(([field, { choices, help }]) => [field, choices?.[0] ?? /\S+Z$/.exec(help)?.[0] ?? '7']);
    await assert.rejects(perform(desk, EDITOR, name, Object.fromEntries(input)), isDenied, name);
  }
  t.diagnostic(`${changes.length} changes were refused`);
});

test("Pub/Sub denies a viewer's probe and replay even if the audit write succeeds", async (t) => {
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

test('a viewer cannot relaunch or discard jobs, because it has no DATABASE_URL', async () => {
  for (const name of ['jobs relaunch', 'jobs discard'])
    await assert.rejects(perform(unaudited, EDITOR, name, { ids: ['1'] }), /no DATABASE_URL/);
});
