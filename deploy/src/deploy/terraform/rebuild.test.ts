/** Tests the decisions of `deploy --rebuild`. deploy/checks/src/deploy-rebuild.check.ts runs the whole command. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { loadConfig } from '../../config/index.ts';
import type { TrafficTarget } from '../google/cloud-run.ts';
import type { GoogleProject } from '../google/google-project.ts';
import { runDeploy } from '../index.ts';
import type { Plan, ResourceChange } from '../plan/plan.ts';
import { findPendingRebuilds, findSkippedBuilds, listRebuildNotes } from './rebuild.ts';
import { Rollout } from './rollout.ts';

const folder = mkdtempSync(join(tmpdir(), 'rebuild-'));
after(() => rmSync(folder, { recursive: true }));
writeFileSync(
  join(folder, 'shop.yaml'),
  `project: my-shop
region: europe-west1
subscribers: { billing: { topic: orders, later: true } }
services:
  shop: { command: node main.mjs, public: true }
  own-image: { command: node main.mjs, public: true, image: "images.example/shop:1" }
  billing-in: { url: "https://billing.example/push", subscribers: [billing] }
`,
);
const config = loadConfig(join(folder, 'shop.yaml'));

const REPLACE = ['delete', 'create'];
const ROLLED_BACK = [{ revision: 'first', percent: 100 }];

const planOf = (...changes: ResourceChange[]): Plan => ({ resource_changes: changes });
const build = (image: string, actions = ['no-op'], tag = 'old'): ResourceChange => ({
  address: `module.guarantees.module.build[0].terraform_data.build["${image}"]`,
  type: 'terraform_data',
  change: {
    actions,
    before: { id: `${image}-1`, triggers_replace: ['old'] },
    after: { triggers_replace: [tag] },
  },
});

test('--rebuild replaces only the builds that the plan skips', () => {
  const plan = planOf(build('desk'), build('services', REPLACE, 'new'), build('proxy', ['delete']));
  assert.deepEqual(findSkippedBuilds(plan), [build('desk')]);
});

test('a later plan replaces a build only while the state holds its old ID', () => {
  const state = ['desk-1', 'proxy-2'].map((id) => ({
    block: '',
    type: 'terraform_data',
    attributes: { id },
  }));
  assert.deepEqual(findPendingRebuilds([build('desk'), build('proxy')], state), [build('desk').address]);
});

test('--rebuild reports that it has no effect if there is no image', () => {
  assert.match(listRebuildNotes(config, planOf()).join(), /builds no image/);
});

for (const name of ['desk', 'republisher']) {
  test(`--rebuild warns about ${name} only if its traffic stays on an old revision`, () => {
    const notes = (traffic: readonly TrafficTarget[]) =>
      listRebuildNotes(
        config,
        planOf(build(name, REPLACE), {
          address: `module.guarantees.module.${name}[0].google_cloud_run_v2_service.service`,
          type: 'google_cloud_run_v2_service',
          change: { actions: ['update'], before: { name }, after: { name, traffic } },
        }),
      );
    assert.match(notes(ROLLED_BACK).join(), new RegExp(`update-traffic ${name} --to-latest`));
    assert.deepEqual(notes([{ percent: 100 }]), []);
  });
}

async function checkRollback(name: string, traffic: readonly TrafficTarget[], plan: Plan): Promise<void> {
  const google = {
    get: async (_api: string, path: string) => (path.endsWith(`/${name}`) ? { traffic } : undefined),
    forOptionalCalls: () => google,
  } as unknown as GoogleProject;
  const rollout = new Rollout(google, config);
  await rollout.readVariable();
  rollout.requireNoRebuiltRollback(plan);
}

const UNCHANGED = planOf(build('services'), build('proxy'));
const FIXED = planOf(build('services', REPLACE, 'new'), build('proxy'));

for (const [subject, name, plan] of [
  ['a service with unchanged source', 'shop', UNCHANGED],
  ['a service whose last rebuild failed', 'shop', planOf(build('services', REPLACE))],
  ['a proxy, even if another image has new source', 'billing-in', FIXED],
] as const) {
  test(`--rebuild stops for the rollback of ${subject}`, async () => {
    await assert.rejects(checkRollback(name, ROLLED_BACK, plan), /is rolled back.*--to-latest/s);
  });
}

for (const [condition, name, traffic, plan] of [
  ['a rolled-back service has new source', 'shop', ROLLED_BACK, FIXED],
  ['a rolled-back service has its own image', 'own-image', ROLLED_BACK, UNCHANGED],
  ['the traffic is split', 'shop', [{ revision: 'first', percent: 90 }, { percent: 10 }], UNCHANGED],
] as const) {
  test(`--rebuild continues if ${condition}`, async () => {
    await assert.doesNotReject(checkRollback(name, traffic, plan));
  });
}

test('--rebuild cannot be combined with --destroy or --check-plan', async () => {
  const options = {
    with: 'terraform',
    dryRun: true,
    yes: false,
    rebuild: true,
    doctor: async () => 0,
  } as const;
  for (const other of [{ destroy: true }, { checkPlan: 'plan.json' }])
    await assert.rejects(runDeploy({ ...options, ...other }), /--rebuild .* cannot be combined/);
});
