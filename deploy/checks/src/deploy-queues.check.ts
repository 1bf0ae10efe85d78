/** Tests `republisher.queues`, with Google's provider and fake Google APIs. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { fullOnly } from 'pubsub-guarantees/src/fixtures/depth.ts';
import { taskTo } from './deploy-command/delay-task.ts';
import { userProject } from './deploy-command/without-desk.ts';
import { googleApis, needsProvider } from './google/server.ts';

const configOf = (queues?: number, later = true): string =>
  JSON.stringify({
    project: 'demo-project',
    region: 'europe-west1',
    alerts: { channels: [] },
    deployment: 'shop2',
    subscribers: { billing: { topic: 'orders', later } },
    republisher: { image: 'example.com/republisher', queues },
  });

const apis = await googleApis();
// Stubs `sleep`, which the Terraform modules use to wait for IAM grants.
const project = await userProject(apis.environment, { sleep: '#!/bin/sh\n' });
after(async () => Promise.all([project.close(), apis.close()]));

async function deploy(...args: Parameters<typeof project.deploy>): Promise<string> {
  const { code, output } = await project.deploy(...args);
  assert.equal(code, 0, output);
  return output;
}

const namesOf = (collection: string): string[] =>
  [...apis.resources.keys()]
    .flatMap((key) => new RegExp(`/${collection}/([\\w-]+)$`).exec(key)?.[1] ?? [])
    .toSorted();

describe('deploy with added queues', { skip: fullOnly.skip || needsProvider.skip }, () => {
  test('going from one queue to three replaces nothing and adds no alert policy', async (t) => {
    await deploy(configOf(), { yes: true });
    const policies = namesOf('alertPolicies');
    const output = await deploy(configOf(3), { yes: true, accept: ['republisher'] });
    t.diagnostic(/^Plan for .*?(?=^Full plan)/ms.exec(output)?.[0] ?? output);
    assert.doesNotMatch(output, /^ {2}(replace|delete) /m);
    assert.match(output, /Accepted with --accept:\n.*can arrive twice/);
    assert.deepEqual(namesOf('queues'), ['delay-shop2', 'delay2-shop2', 'delay3-shop2']);
    assert.ok(policies.length > 0);
    assert.deepEqual(namesOf('alertPolicies'), policies);
  });

  test('the second plan is empty', async () => {
    assert.match(await deploy(configOf(3), { dryRun: true }), /No changes/);
  });

  test('going back is rejected with the reason, even if nothing delays any more', async () => {
    for (const config of [configOf(2), configOf(undefined, false)]) {
      const { code, output } = await project.deploy(config, {
        yes: true,
        retire: ['billing', 'republisher'],
      });
      assert.notEqual(code, 0);
      assert.match(output, /nothing was deployed.*falls from 3 .*30 days/s);
    }
  });

  test("--retire stops at a renamed subscriber's task in an added queue", async (t) => {
    const task = 'cloudtasks/projects/demo-project/locations/europe-west1/queues/delay3-shop2/tasks/one';
    apis.resources.set(task, taskTo('billing-return'));
    t.after(() => apis.resources.delete(task));
    const renamed = configOf(3).replace('"billing"', '"invoices"');
    const { code, output } = await project.deploy(renamed, { dryRun: true, retire: ['billing'] });
    assert.equal(code, 1, output);
    assert.match(output, /"billing" still has delayed messages.*--retire billing --accept billing$/ms);
  });

  test('retiring the republisher keeps every queue', async () => {
    const output = await deploy(configOf(3, false), { dryRun: true, retire: ['billing', 'republisher'] });
    assert.match(output, /delete +Cloud Run service republisher/);
    assert.doesNotMatch(output, /delete +queue/);
  });

  test('--destroy lists every queue', async () => {
    const output = await deploy(configOf(3), { destroy: true, dryRun: true });
    assert.equal(output.match(/the emptied queue delay\d?-shop2/g)?.length, 3);
  });
});
