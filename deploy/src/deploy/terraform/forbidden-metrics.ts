/** Keeps a missing permission for the dashboard's log-based metrics from failing a deployment. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { GoogleProject } from '../google/google-project.ts';
import { findLackingPermissions } from '../google/permissions.ts';
import { pendingChanges, type Plan } from '../plan/plan.ts';
import { print } from '../run-tool.ts';

const PERMISSIONS = ['create', 'get', 'update', 'delete'].map((verb) => `logging.logMetrics.${verb}`);
const METRIC_ADDRESS = /\.google_logging_metric\.dashboard\["(\w+)"\]$/;

/**
 * Terraform has no optional resources, so this adds an override file to the copied modules, which the next run
 * replaces. A caller gets a new metric only if it may also maintain it. Returns whether the plan is now stale.
 */
export async function skipForbiddenMetrics(
  google: GoogleProject,
  modules: string,
  plan: Plan,
): Promise<boolean> {
  const keysOf = (action: string): readonly string[] =>
    pendingChanges(plan)
      .filter(({ change }) => change.actions.join() === action)
      .flatMap(({ address }) => METRIC_ADDRESS.exec(address)?.[1] ?? []);
  const [created, updated] = [keysOf('create'), keysOf('update')];
  if (created.length + updated.length === 0) return false;
  // Assumes that the caller has every permission if the test itself fails.
  const lacking =
    (await findLackingPermissions(google.forOptionalCalls(), PERMISSIONS).catch(() => undefined)) ?? [];
  const frozen = lacking.includes('logging.logMetrics.update') ? updated : [];
  const keys = [...created, ...frozen];
  if (lacking.length === 0 || keys.length === 0) return false;
  writeFileSync(
    join(modules, 'monitoring', 'metrics_override.tf'),
    `resource "google_logging_metric" "dashboard" {
  for_each = { for key, metric in local.metrics : key => metric if !contains(${JSON.stringify(created)}, key) }
  ${frozen.length > 0 ? 'lifecycle { ignore_changes = all }' : ''}
}
`,
  );
  print(
    `Warning: you lack ${lacking.join(', ')}, so these log-based metrics of the dashboard stay missing or outdated: ${keys.join(', ')}. Get roles/logging.configWriter and deploy again.`,
  );
  return true;
}
