/** `deploy --rebuild` repeats the builds that a deployment would skip, so that their images get Google's patches. */
import type { Config } from '../../config/index.ts';
import { pinnedRevisions, type RunResource, trafficCommand } from '../google/cloud-run.ts';
import { builtImage, isBuild, nameOf, pendingChanges, type Plan, type ResourceChange } from '../plan/plan.ts';
import { attributeValues, type StateResource } from '../plan/terraform-state.ts';

/** `deploy` never moves the traffic of these services. `Rollout` handles the user's services. */
const TOOLKIT_SERVICE = /\.module\.(desk|republisher)\[0\]\.google_cloud_run_v2_service\./;

/** Takes the addresses from a plan, because Terraform silently ignores a wrong address in `-replace`. */
export const findSkippedBuilds = ({ resource_changes: changes = [] }: Plan): readonly ResourceChange[] =>
  changes.filter(({ address, change }) => builtImage(address) && change.actions.join() === 'no-op');

/** Returns the addresses to replace. A deployment can plan several times, and a repeated build has a new ID. */
export function findPendingRebuilds(
  builds: readonly ResourceChange[],
  state: readonly StateResource[],
): readonly string[] {
  const ids = attributeValues(state, 'terraform_data', 'id');
  return builds
    .filter(({ change }) => ids.includes(String(change.before?.['id'])))
    .map(({ address }) => address);
}

export function listRebuildNotes(config: Config, plan: Plan): readonly string[] {
  const changes = pendingChanges(plan);
  if (!changes.some(isBuild)) return ['--rebuild has no effect, because this deployment builds no image.'];
  return changes
    .filter(({ address }) => TOOLKIT_SERVICE.test(address))
    .filter(({ change }) => change.after && pinnedRevisions(change.after as RunResource).length > 0)
    .map(nameOf)
    .map(
      (name) =>
        `Warning: ${name} keeps traffic on an old revision. To use the new revision, run this afterward:\n  ${trafficCommand(config, name)}`,
    );
}
