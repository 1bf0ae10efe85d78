/** Tests `deploy` after an operator's manual changes, with Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { exec } from 'node:child_process';
import { after, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { userProject } from './deploy-command/without-readers.ts';
import { at } from './facts/values.ts';
import { failure, invalid } from './google/call.ts';
import { googleApis, needsProvider } from './google/server.ts';
import type { JsonObject } from './module.ts';

const [P, L] = ['projects/demo-project', 'projects/demo-project/locations/europe-west1'];
const [TOPIC, DATABASE] = [`pubsub/${P}/topics/orders`, `firestore/${P}/databases/pubsub-guarantees`];
const RECOVERY_ON = 'POINT_IN_TIME_RECOVERY_ENABLED';
const YES = { yes: true } as const;
const configOf = (
  { release = 1, ...republisher }: Readonly<Record<string, number>> = {},
  keys = {},
): string =>
  JSON.stringify({
    project: 'demo-project',
    region: 'europe-west1',
    alerts: false,
    functions: { unique: { kind: 'dedup', from: 'orders', to: 'sales' } },
    subscribers: { billing: { topic: 'orders', inOrder: true, later: true } },
    services: {
      worker: { command: 'node main.mjs', image: `example.com/worker:${release}`, subscribers: ['billing'] },
    },
    republisher: { image: 'example.com/republisher', queues: 3, maxInstances: 20, ...republisher },
    ...keys,
  });

let isDatabaseDenied = false;
const apis = await googleApis(({ api, path, body }) => {
  if (isDatabaseDenied && `${api}/${path}` === DATABASE) return failure(403, 'PERMISSION_DENIED', 'Denied.');
  const instances = api === 'run' ? Number(at(body, 'template', 'scaling', 'maxInstanceCount')) : 0;
  return instances > 20
    ? invalid('Max instances must be set to 20 or fewer to set the requested total CPU.')
    : undefined;
});
// Stubs `sleep`, which the Terraform modules use to wait for IAM grants.
const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
after(async () => Promise.all([project.close(), apis.close()]));

async function exitsWith(expected: number, ...args: Parameters<typeof project.deploy>): Promise<string> {
  const { code, output } = await project.deploy(...args);
  assert.equal(code, expected, output);
  return output;
}

const read = (key: string): JsonObject => apis.resources.get(key) ?? assert.fail(`${key} does not exist`);
const change = (key: string, fields: JsonObject): unknown =>
  apis.resources.set(key, { ...read(key), ...fields });
const replaceText = (key: string, text: string, replacement: string): unknown =>
  change(key, JSON.parse(JSON.stringify(read(key)).replace(text, replacement)) as JsonObject);
const revertedIn = (output: string): string[] =>
  /outside Terraform.*\n((?: {2}.*\n)+)/.exec(output)?.[1]?.trim().split(/\n +/).toSorted() ?? [];
const ttlKeys = (): string[] =>
  [...apis.resources].flatMap(([key, resource]) => ('ttlConfig' in resource ? key : [])).toSorted();

describe('deploy and an operator', { skip: fullOnly.skip || needsProvider.skip }, () => {
  test('three queues deploy within a quota of 20 instances, after the advice of the error', async () => {
    const output = await exitsWith(1, configOf().replace(',"maxInstances":20', ''), YES);
    assert.match(output, /set to 20 or fewer.*set `republisher.maxInstances`/s);
    await exitsWith(0, configOf(), YES);
    assert.equal(at(read(`run/${L}/services/republisher`), 'template', 'scaling', 'maxInstanceCount'), 20);
  });

  test('retention and recovery start off, and an ordinary release names no setting', async () => {
    assert.equal(read(TOPIC)['messageRetentionDuration'], undefined);
    assert.notEqual(read(DATABASE)['pointInTimeRecoveryEnablement'], RECOVERY_ON);
    const output = await exitsWith(0, configOf({ release: 2 }), YES);
    assert.match(output, /update +Cloud Run service worker/);
    assert.doesNotMatch(output, /outside Terraform/);
  });

  test('each manual setting stays, or is named without its value', async () => {
    const topics = [TOPIC, `pubsub/${P}/topics/billing-dead-letters`];
    for (const topic of topics) change(topic, { messageRetentionDuration: '604800s' });
    change(DATABASE, { pointInTimeRecoveryEnablement: RECOVERY_ON, concurrencyMode: 'OPTIMISTIC' });
    change(`pubsub/${P}/subscriptions/billing`, { retainAckedMessages: true });
    change(`cloudtasks/${L}/queues/delay`, {
      rateLimits: { maxDispatchesPerSecond: 7, maxConcurrentDispatches: 7 },
    });
    replaceText(`run/${L}/services/worker`, '"env":[', '"env":[{"name":"API_KEY","value":"hunter2"},');
    replaceText(`cloudfunctions/${L}/functions/unique`, '"maxInstanceCount":20', '"maxInstanceCount":3');
    const output = await exitsWith(0, configOf({ release: 3 }), YES);
    assert.deepEqual(revertedIn(output), [
      'Cloud Run service worker: template.containers.env.API_KEY',
      'database pubsub-guarantees: concurrency_mode',
      'function unique: service_config.max_instance_count',
      'queue delay: rate_limits.max_concurrent_dispatches, rate_limits.max_dispatches_per_second',
      'subscription billing: retain_acked_messages',
    ]);
    assert.doesNotMatch(output, /hunter2/);
    for (const topic of topics) assert.equal(read(topic)['messageRetentionDuration'], '604800s');
    assert.equal(read(DATABASE)['pointInTimeRecoveryEnablement'], RECOVERY_ON);
  });

  test('a failed read of the database does not turn recovery off', async (t) => {
    isDatabaseDenied = true;
    t.after(() => (isDatabaseDenied = false));
    await exitsWith(1, configOf({ release: 3 }), YES);
    assert.equal(read(DATABASE)['pointInTimeRecoveryEnablement'], RECOVERY_ON);
  });

  test('a restored database gets its TTL policies and protection back, and the next plan is empty', async (t) => {
    const keys = ttlKeys();
    for (const key of keys) {
      const { ttlConfig: _, ...field } = read(key);
      apis.resources.set(key, field);
    }
    change(DATABASE, {
      uid: 'restored',
      deleteProtectionState: 'DELETE_PROTECTION_DISABLED',
      pointInTimeRecoveryEnablement: 'POINT_IN_TIME_RECOVERY_DISABLED',
    });
    change(`pubsub/${P}/subscriptions/billing`, { pushConfig: {} });
    change(`cloudtasks/${L}/queues/delay`, { state: 'PAUSED' });
    change(`cloudscheduler/${L}/jobs/worker-sweep`, { state: 'PAUSED' });
    const output = await exitsWith(0, configOf({ release: 3 }), YES);
    t.diagnostic(/^Plan for .*?(?=^Expect)/ms.exec(output)?.[0] ?? output);
    assert.ok(keys.length > 0);
    assert.equal(revertedIn(output).filter((line) => line.endsWith(': ttl_config')).length, keys.length);
    assert.deepEqual(ttlKeys(), keys);
    assert.equal(read(DATABASE)['deleteProtectionState'], 'DELETE_PROTECTION_ENABLED');
    assert.notEqual(read(DATABASE)['pointInTimeRecoveryEnablement'], RECOVERY_ON);
    assert.ok(!at(read(`pubsub/${P}/subscriptions/billing`), 'pushConfig', 'pushEndpoint'));
    assert.match(output, /billing stays paused/);
    for (const key of [`cloudtasks/${L}/queues/delay`, `cloudscheduler/${L}/jobs/worker-sweep`])
      assert.equal(read(key)['state'], 'PAUSED');
    assert.match(await exitsWith(0, configOf({ release: 3 }), { dryRun: true }), /No changes/);
  });

  test('--destroy stops for a topic and database marked as existing, and keeps them after its command', async () => {
    const config = configOf({}, { database: { existing: true }, topics: { orders: { existing: true } } });
    const destroy = { destroy: true, input: 'demo-project\n' } as const;
    const callCount = apis.calls.length;
    const command = /terraform -chdir=.*/.exec(await exitsWith(1, config, destroy))?.[0] ?? assert.fail();
    assert.ok(!apis.calls.slice(callCount).some(({ method }) => method === 'DELETE' || method === 'PATCH'));
    await promisify(exec)(command, {
      cwd: project.folder,
      env: { PATH: process.env['PATH'], ...apis.environment },
    });
    await exitsWith(0, config, destroy);
    assert.deepEqual(
      [TOPIC, DATABASE, `pubsub/${P}/topics/sales`].map((key) => apis.resources.has(key)),
      [true, true, false],
    );
  });
});
