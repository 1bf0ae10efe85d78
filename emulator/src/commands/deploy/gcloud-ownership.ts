/** Checks who owns the resources that a deployment would overwrite. deploy/ownership.bash has the same rules. */
import { basename } from 'node:path';
import { deriveTopology } from '../../config-loader/index.ts';
import type { DeployTarget } from './deployer.ts';
import { assertNotManagedByTerraform, type Inventory, regionOf } from './gcloud-inventory.ts';
import { accountEmail, BUILD_ACCOUNT } from './gcloud-names.ts';

const NAME_REMEDY = 'Choose another function name, or deploy without --with gcloud.';
const TERRAFORM_REMEDY = 'Deploy without --with gcloud, and set `deployment` if this is a second file.';

/** Throws if a resource belongs to another program. Returns a warning for each resource whose owner is unclear. */
export function checkOwnership(config: DeployTarget['config'], inventory: Inventory): readonly string[] {
  const { functions, republisher } = deriveTopology(config);
  const { subscriptions, topics } = inventory;
  const warnings: string[] = [];
  const report = (keys: readonly string[], resource: string, isUnclear: boolean): void => {
    const remedy = keys[0] === 'desk' ? 'remove `desk`' : 'choose another function name';
    if (!isUnclear)
      throw new Error(
        `${config.locate(keys)}: the ${resource} serves another program, so nothing was changed. To continue, ${remedy}, or delete the ${resource} if it is unused.`,
      );
    warnings.push(
      `Warning: the ${resource} may belong to another program, and this deployment overwrites it. If it does, ${remedy}.`,
    );
  };
  /** Returns whether the function exists and is ours. An operator may have removed its variables. */
  const checkFunction = (keys: readonly string[], name: string, kind: string, accountId: string): boolean => {
    const found = inventory.otherFunctions.find(
      (each) => basename(each.name) === name && regionOf(each) === config.region,
    );
    if (found === undefined) return inventory.functions.some((each) => basename(each.name) === name);
    assertNotManagedByTerraform('function', [found], keys[0] === 'desk' ? TERRAFORM_REMEDY : NAME_REMEDY);
    const { entryPoint = kind, serviceAccount: builder = '' } = found.buildConfig ?? {};
    const account = found.serviceConfig?.serviceAccountEmail;
    const hasOurAccount = account === accountEmail(config.project, accountId);
    if (basename(builder) === accountEmail(config.project, BUILD_ACCOUNT)) return true;
    if (hasOurAccount && entryPoint === kind) return true;
    const mayBeDamaged = entryPoint === kind && (!account || topics.has(`${name}-dead-letters`));
    report(keys, `function "${name}"`, hasOurAccount || mayBeDamaged);
    return false;
  };
  for (const { name, kind, variables } of functions) {
    const isOurs = checkFunction(['functions', name], name, kind, `${name}-run`);
    const ids = [`${name}-push`, ...(config.desk || 'RETURN_TOPIC' in variables ? [`${name}-return`] : [])];
    const existing = [...ids, `${name}-dead-letters`].map((id) => subscriptions.get(id));
    if (!isOurs) assertNotManagedByTerraform('subscription', existing, NAME_REMEDY);
    for (const id of ids.filter((each) => subscriptions.has(each))) {
      const { pushConfig, bigqueryConfig, cloudStorageConfig } = subscriptions.get(id) ?? {};
      if (pushConfig?.oidcToken?.serviceAccountEmail === accountEmail(config.project, `${name}-push`))
        continue;
      // An unfinished deployment leaves a pull subscription, which looks like any other.
      const isPull = !pushConfig?.pushEndpoint && !bigqueryConfig?.table && !cloudStorageConfig?.bucket;
      if (!isOurs || !isPull) report(['functions', name], `subscription "${id}"`, isOurs || isPull);
    }
  }
  if (config.desk) checkFunction(['desk'], 'desk-worker', 'dead-letters', 'desk-worker');
  if (republisher)
    assertNotManagedByTerraform('topic', [topics.get('republisher-dead-letters')], TERRAFORM_REMEDY);
  return warnings;
}
