/** Deploys with the modules of an earlier commit, and then updates that deployment with today's modules. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cp, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { commitOf, type Version } from '../../../tests/src/support/release-table.ts';
import { type Projects, SCRIPT } from './gcloud-project/project.ts';
import { listOf, stringOf } from './google/call.ts';
import type { Resources } from './google/cloud.ts';
import type { GoogleApis } from './google/server.ts';
import { actionsOf, lost, type ShownPlan } from './plan-changes.ts';
import { folderOf, outputOf, runPlan, showPlan, terraformFor } from './plans.ts';
import { type Run, type Terraform, TERRAFORM_FOLDER } from './terraform.ts';

/** The keys of the resources that hold messages or records. */
const HOLDS_DATA = /\/(topics|subscriptions|queues|databases|instances)\/[^/:]+$/;

/** It belongs to another project, so `deploy` does not require it to exist. */
export const PUBLISHER = 'shop@other-project.iam.gserviceaccount.com';

/** A file of 0.12.0 whose topics can gain `outbox`. Only `pay` sweeps the outbox, and `refunds` has no sweep. */
export const WITHOUT_OUTBOX_KEY: string = `project: demo-project
region: europe-west1
topics:
  parcels: { publishers: [${PUBLISHER}] }
  refunds: { publishers: [${PUBLISHER}] }
subscriptions:
  tracking: { topic: parcels-sorted }
functions:
  parcels: { kind: fifo, from: parcels, to: parcels-sorted }
  refunds: { kind: dedup, from: refunds, to: refunds-unique }
  pay: { kind: pipeline, from: payments, to: ready, env: { OUTBOX: "on" } }
`;

export const addOutboxKey = (config: string): string =>
  config.replaceAll('{ publishers:', '{ outbox: true, publishers:');

/** Replaces the modules and examples in the temporary copy with those of `commit`. */
export async function checkOut({ folder }: Terraform, commit: string): Promise<void> {
  const parts = ['modules', 'examples'];
  const input = execFileSync('git', ['archive', commit, ...parts], {
    cwd: TERRAFORM_FOLDER,
    maxBuffer: 1 << 27,
  });
  for (const part of parts) await rm(join(folder, part), { recursive: true });
  execFileSync('tar', ['x'], { cwd: folder, input });
}

/** Returns the path of the release's gcloud script. */
export async function checkOutScript(all: Projects, version: Version): Promise<string> {
  const folder = await all.project([]);
  const input = execFileSync(
    'git',
    ['archive', commitOf(version), 'deploy', 'terraform/modules/monitoring'],
    {
      cwd: dirname(dirname(SCRIPT)),
    },
  );
  execFileSync('tar', ['x'], { cwd: folder, input });
  return join(folder, 'deploy/gcloud.sh');
}

/** Returns each binding of every IAM policy with its condition, and each permission of a custom role. */
export const listGrants = (resources: Resources): readonly string[] =>
  [...resources]
    .flatMap(([key, { bindings, includedPermissions = [] }]) => [
      ...listOf(bindings).flatMap(({ role, members = [], condition }) =>
        (members as readonly string[]).map(
          (member) => `${key} ${stringOf(role)} ${member} ${JSON.stringify(condition ?? {})}`,
        ),
      ),
      ...(includedPermissions as readonly string[]).map((permission) => `${key} ${permission}`),
    ])
    .toSorted();

/** Applies a second time if necessary, because the first apply of some releases stops with an inconsistent plan. */
export async function applyRelease(apply: () => Promise<Run>): Promise<void> {
  const first = await apply();
  outputOf(first.output.includes('Provider produced inconsistent final plan') ? await apply() : first);
}

/** Rejects if `update` deletes a topic, subscription, queue or database, even if it creates it again. */
export async function assertKeepsData(apis: GoogleApis, update: () => Promise<unknown>): Promise<void> {
  assert.ok(
    [...apis.resources.keys()].some((key) => key.includes('/subscriptions/')),
    'nothing is deployed',
  );
  const start = apis.calls.length;
  await update();
  const deleted = apis.calls
    .slice(start)
    .filter(({ method, path }) => method === 'DELETE' && HOLDS_DATA.test(path));
  assert.deepEqual(
    deleted.map(({ path }) => path),
    [],
  );
}

/**
 * Applies an example at `commit`, then updates only the modules, as a user with their own root module would. Returns
 * the update's changes. Rejects if the update fails, loses data or leaves further changes.
 */
export async function upgradeExample(commit: string, name: string): Promise<readonly string[]> {
  const there = await terraformFor(name);
  const example = folderOf(name);
  const applyPlan = async () => there.run(example, 'apply', '-no-color', '-input=false', 'plan.out');
  try {
    await checkOut(there, commit);
    await applyRelease(async () => {
      outputOf(await runPlan(there, name));
      return applyPlan();
    });
    await rm(join(there.folder, 'modules'), { recursive: true });
    await cp(join(TERRAFORM_FOLDER, 'modules'), join(there.folder, 'modules'), { recursive: true });
    outputOf(await there.run(example, 'init', '-no-color'));
    const plan = JSON.parse(await showPlan(there, name)) as ShownPlan;
    assert.deepEqual(lost(plan), []);
    await assertKeepsData(there.apis, async () => outputOf(await applyPlan()));
    assert.deepEqual(actionsOf(JSON.parse(await showPlan(there, name)) as ShownPlan), []);
    return actionsOf(plan);
  } finally {
    await there.close();
  }
}
