/**
 * Applies the stack module to a new project with Google's provider. Tests the creation order, the App Engine stub and
 * `keep_queues`.
 */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { at } from '../facts/values.ts';
import { listOf, stringOf } from '../google/call.ts';
import { needsProvider } from '../google/server.ts';
import { outputOf } from '../plans.ts';
import { terraform } from '../terraform.ts';
import { writeResolved } from '../write-resolved.ts';
import { assertOrder, initRoot, planStack, ROOT } from './root.ts';

const HEAD = 'project: demo-project\nregion: europe-west1\ndesk: false\n';
const DEFAULT_SERVICE = 'appengine/apps/demo-project/services/default';
const STUB = `${DEFAULT_SERVICE}/versions/pubsub-guarantees-stub`;

async function newProject(t: TestContext, keepQueues: readonly string[]) {
  const there = (await terraform({ newProject: true }))!;
  t.after(async () => there.close());
  outputOf(await initRoot(there));
  const write = async (name: string, text: string) => writeFile(join(there.folder, ROOT, name), text);
  await write('override.tf', `module "guarantees" { keep_queues = ${JSON.stringify(keepQueues)} }`);
  const apply = async (config: string): Promise<string> => {
    await write('pubsub-guarantees.yaml', HEAD + config);
    await writeResolved(join(there.folder, ROOT, 'pubsub-guarantees.yaml'), there.folder);
    return outputOf(await there.run(ROOT, 'apply', '-no-color', '-auto-approve'));
  };
  return { apis: there.apis, there, apply };
}

const ENABLE_AND_WAIT = ['google_project_service', 'terraform_data.services', 'google_(?!project_service)'];

describe('the first apply in a new project creates the App Engine placeholder or the queues on request', {
  concurrency: true,
}, () => {
  test(
    'createApp deploys a placeholder App Engine service, and later applies keep a site that replaced it',
    needsProvider,
    async (t) => {
      const { apis, apply } = await newProject(t, ['wake']);
      const subscriber = 'alerts: false\nsubscribers: { billing: { topic: orders, later: true } }\n';
      const config = `${subscriber}republisher: { createApp: true, service: republisher }`;
      const output = await apply(config);
      assertOrder(output, ...ENABLE_AND_WAIT);
      assertOrder(output, 'firestore_database', 'app_engine_application', 'google_cloud_tasks_queue\\.');
      assertOrder(output, 'build_default', 'republisher.*build_grants', 'version.stub', 'version.version');
      assert.deepEqual(apis.resources.get(STUB)?.['envVariables'], { PUBSUB_GUARANTEES_STUB: '1' });

      const policy = apis.resources.get('storage/b/demo-project-pubsub-guarantees-sources:policy');
      const readers = listOf(policy?.['bindings']).flatMap(({ members, condition }) =>
        (members as string[]).map(
          (member) => `${/:(.*)@/.exec(member)?.[1]} ${stringOf(at(condition, 'expression')) || 'all'}`,
        ),
      );
      const ownObjects =
        'resource.name.startsWith("projects/_/buckets/demo-project-pubsub-guarantees-sources/objects/republisher/")';
      assert.deepEqual(readers.toSorted(), [
        `demo-project ${ownObjects}`,
        'guarantees-build all',
        `republisher-run ${ownObjects}`,
      ]);

      const site = { ...apis.resources.get(DEFAULT_SERVICE), split: { allocations: { site: 1 } } };
      apis.resources.set(DEFAULT_SERVICE, site).set(`${DEFAULT_SERVICE}/versions/site`, { id: 'site' });
      assert.match(await apply(config), /^No changes/m);
      apis.resources.delete(STUB);
      await apply(config);
      assert.deepEqual(apis.resources.get(DEFAULT_SERVICE), site);

      const earlier = apis.calls.length;
      await apply(`${subscriber}republisher: { service: republisher }`);
      const writes = apis.calls
        .slice(earlier)
        .filter(({ api, method }) => api === 'appengine' && method !== 'GET');
      assert.deepEqual(writes, []);
    },
  );

  test(
    'keep_queues enables Cloud Tasks and creates the queues, but no republisher, grant or alert',
    needsProvider,
    async (t) => {
      const { apis, there, apply } = await newProject(t, ['delay', 'wake']);
      const config = 'subscribers: { billing: { topic: orders } }';
      const output = await apply(config);
      assertOrder(output, ...ENABLE_AND_WAIT);
      assert.doesNotMatch(output, /module\.republisher|queue_iam_member|resource\.labels\.queue_id/);
      assert.deepEqual([...apis.resources.keys()].filter((key) => key.startsWith('cloudtasks/')).toSorted(), [
        'cloudtasks/projects/demo-project/locations/europe-west1/queues/delay',
        'cloudtasks/projects/demo-project/locations/europe-west1/queues/wake',
      ]);
      assert.match(await apply(config), /^No changes/m);

      const fifo = 'functions: { ledger: { kind: fifo, from: aaa, to: bbb, maxInstances: 3 } }';
      const { resources } = await planStack(there, `${HEAD}${config}\n${fifo}`);
      const ledger = resources.find(({ type }) => type === 'google_cloudfunctions2_function');
      assert.equal(at(ledger?.values, 'service_config', 'max_instance_count'), 3);
    },
  );
});
