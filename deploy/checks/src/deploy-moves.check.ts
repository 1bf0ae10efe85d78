/** Tests that `deploy` keeps a backlog and an operator's precautions, with Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { userProject } from './deploy-command/without-desk.ts';
import { at } from './facts/values.ts';
import { backlogReply } from './google/backlogs.ts';
import { invalid } from './google/call.ts';
import { googleApis, needsProvider } from './google/server.ts';
import type { JsonObject } from './module.ts';

const P = 'projects/demo-project';
const YES = { yes: true } as const;
const RETIRE = { ...YES, retire: ['billing'] };
const configOf = (settings = '', name = 'billing'): string => `project: demo-project
region: europe-west1
alerts: false
functions:
  ${name}: { kind: dedup, from: orders, to: unique, ${settings} }
subscriptions:
  invoices: { topic: unique }
`;

let isCreationRejected = false;
const apis = await googleApis((call) =>
  isCreationRejected && call.method === 'PUT' && call.path.endsWith('subscriptions/billing-push')
    ? invalid('Stopped.')
    : backlogReply(call, { 'billing-push': 0, 'billing-dead-letters': 500 }),
);
// Stubs `sleep`, which the Terraform modules use to wait for IAM grants.
const project = await userProject(
  { ...apis.environment, TF_CLI_ARGS_apply: '-parallelism=50' },
  { sleep: '#!/bin/sh\n' },
);
after(async () => Promise.all([project.close(), apis.close()]));

async function exitsWith(expected: number, ...args: Parameters<typeof project.deploy>): Promise<string> {
  const { code, output } = await project.deploy(...args);
  assert.equal(code, expected, output);
  return output;
}

const keyOf = (id: string): string => `pubsub/${P}/subscriptions/${id}`;
const read = (id: string): JsonObject => apis.resources.get(keyOf(id)) ?? assert.fail(`${id} does not exist`);
const change = (id: string, fields: JsonObject): unknown =>
  apis.resources.set(keyOf(id), { ...read(id), ...fields });

describe('deploy and a backlog', needsProvider, () => {
  test('a new entry of `subscriptions` keeps 31 days', async () => {
    await exitsWith(0, configOf(), YES);
    assert.equal(read('invoices')['messageRetentionDuration'], '2678400s');
  });

  test('--retire does not delete dead letters', async () => {
    const output = await exitsWith(1, configOf('', 'renamed'), RETIRE);
    assert.match(output, /billing-dead-letters would be deleted with 500 waiting messages/);
    assert.doesNotMatch(output, /billing-push would be deleted/);
  });

  test("a hotfix keeps a pause, and raises an earlier release's seven days", async () => {
    const { pushConfig = {} } = read('billing-push');
    change('billing-push', { pushConfig: {} });
    change('invoices', {
      messageRetentionDuration: '604800s',
      labels: { 'pubsub-guarantees-declared': 'terraform' },
    });
    const output = await exitsWith(0, configOf('maxInstances: 7'), YES);
    assert.match(output, /update +function billing/);
    assert.ok(
      output.includes(
        `modify-push-config billing-push --push-endpoint=${at(pushConfig, 'pushEndpoint') as string}`,
      ),
      output,
    );
    assert.equal(at(read('billing-push'), 'pushConfig', 'pushEndpoint'), undefined);
    for (const id of ['billing-push', 'invoices'])
      assert.equal(read(id)['messageRetentionDuration'], '2678400s');

    change('invoices', { messageRetentionDuration: '604800s' });
    assert.match(
      await exitsWith(0, configOf('maxInstances: 7'), { dryRun: true }),
      /No changes.*stays paused/s,
    );
    change('billing-push', { pushConfig });
  });

  test('the same command finishes a replacement that stopped after the deletion', async () => {
    const changed = configOf("maxInstances: 7, filter: 'attributes:paid'");
    isCreationRejected = true;
    await exitsWith(1, changed, RETIRE);
    assert.ok(!apis.resources.has(keyOf('billing-push')));
    isCreationRejected = false;
    assert.match(await exitsWith(0, changed, RETIRE), /Moved the backlog/);
    assert.ok(at(read('billing-push'), 'pushConfig', 'pushEndpoint'));
    assert.deepEqual(
      [...apis.resources.keys()].filter((key) => key.includes('/snapshots/')),
      [],
    );
  });
});
