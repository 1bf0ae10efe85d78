/** Builds resolved.json, from which the Terraform module `stack` creates its resources. */
import {
  checkConfig,
  type Config,
  configWarnings,
  RESOLVED_FORMAT,
  resolveForTerraform,
} from '../config/index.ts';
import { checkStores } from '../deploy/stores.ts';
import { checkSubscriptionIds } from '../deploy/terraform/subscription-ids.ts';
import { encodeJson } from './files.ts';

export const RESOLVED_FILE = 'resolved.json';

/** `problems` stop the plan of `stack` and not `package`, because the other modules and the gcloud script don't read the file. */
export const encodeResolved = (config: Config, problems: readonly string[]): Uint8Array =>
  encodeJson({
    format: RESOLVED_FORMAT,
    file: config.declared,
    problems,
    warnings: configWarnings(config),
    deployment: resolveForTerraform(config),
  });

/** Returns the errors that `deploy` reports for a file that `loadConfig` accepts. */
export async function findDeploymentProblems(config: Config): Promise<string[]> {
  const checks = [checkStores, checkSubscriptionIds, checkConfig].map(async (check) => check(config));
  const results = await Promise.allSettled(checks);
  return results.flatMap((each) => (each.status === 'rejected' ? (each.reason as Error).message : []));
}
