/** Deploys with the previous release, which is read from the Git history, so that a check can upgrade the deployment. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, symlinkSync } from 'node:fs';
import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { PREVIOUS } from '../../../tests/src/support/release-table.ts';
import { checkOutRelease } from '../../../tests/src/support/releases.ts';
import type { UserProject } from './deploy-command/user-project.ts';
import { listOf, stringOf } from './google/call.ts';
import type { Resources } from './google/cloud.ts';
import type { GoogleApis } from './google/server.ts';
import { actionsOf, lost, type ShownPlan } from './plan-changes.ts';
import { folderOf, outputOf, runPlan, showPlan, terraformFor } from './plans.ts';
import { type Terraform, TERRAFORM_FOLDER } from './terraform.ts';

/** The keys of the resources that hold messages or records. */
const HOLDS_DATA = /\/(topics|subscriptions|queues|databases|instances)\/[^/:]+$/;

/** The last release whose deployment `deploy` must migrate: Desk had its own subscriptions and push account. */
export const BEFORE_DESK_MIGRATION = { version: '0.15.0', commit: 'bd9aff21' } as const;

const checkouts = new Map<string, string>();

/** Returns the folder of a release, whose code imports its own library. */
export function checkOutPrevious(commit: string = PREVIOUS.commit): string {
  let folder = checkouts.get(commit);
  if (folder === undefined) {
    folder = checkOutRelease(commit, ['.']);
    mkdirSync(join(folder, 'node_modules'));
    symlinkSync(join(folder, 'shared'), join(folder, 'node_modules/pubsub-guarantees'), 'junction');
    checkouts.set(commit, folder);
  }
  return folder;
}

/** Runs a release's own `deploy`. Rejects if it fails. */
export async function deployPrevious(
  project: UserProject,
  config: string,
  tool?: Readonly<{ with: 'gcloud' }>,
  commit?: string,
): Promise<void> {
  const options = { ...tool, yes: true, checkout: checkOutPrevious(commit) } as const;
  // The release must neither use nor replace the build that the other tests share.
  const { code, output } = await project.deploy(config, options, { TEST_DEPLOYABLES: undefined });
  assert.equal(code, 0, output);
}

/** Replaces the modules and examples in the temporary copy with those of `commit`. */
async function checkOut({ folder }: Terraform, commit: string): Promise<void> {
  const parts = ['modules', 'examples'];
  const input = execFileSync('git', ['archive', commit, ...parts], {
    cwd: TERRAFORM_FOLDER,
    maxBuffer: 1 << 27,
  });
  for (const part of parts) await rm(join(folder, part), { recursive: true });
  execFileSync('tar', ['x'], { cwd: folder, input });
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
    .filter(({ method, path }) => method === 'DELETE' && HOLDS_DATA.test(path))
    // `deploy` deletes these only when they are empty.
    .filter(({ path }) => !path.endsWith('-dead-letters-store'));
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
    outputOf(await runPlan(there, name));
    outputOf(await applyPlan());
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
