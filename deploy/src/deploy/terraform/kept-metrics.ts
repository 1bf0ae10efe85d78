/**
 * Cloud Logging keeps a log-based metric if an alert uses it, or if the caller may not delete it. Such a metric must not
 * fail a release, a removal or the next deployment.
 */
import type { GoogleProject } from '../google/google-project.ts';
import type { TerraformImport } from '../plan/existing-resources.ts';
import { nameOf, pendingChanges, type Plan, type ResourceChange } from '../plan/plan.ts';
import { print } from '../run-tool.ts';
import type { TerraformRoot } from './terraform-root.ts';

const metricChanges = (plan: Plan, action: 'create' | 'delete'): readonly ResourceChange[] =>
  pendingChanges(plan).filter(
    ({ type, change }) => type === 'google_logging_metric' && change.actions.join() === action,
  );

const requestMetric = async (
  google: GoogleProject,
  method: 'GET' | 'DELETE',
  metric: ResourceChange,
): Promise<object | undefined> =>
  google.forOptionalCalls().request(method, 'logging', `projects/${google.id}/metrics/${nameOf(metric)}`);

/**
 * Deletes the plan's retired metrics before Terraform runs. If Terraform failed to delete a metric, it would also keep
 * the functions that the metric names. A metric that remains therefore leaves the state. Returns whether the plan is
 * now stale.
 */
export async function deleteRetiredMetrics(
  google: GoogleProject,
  root: Pick<TerraformRoot, 'forget'>,
  plan: Plan,
): Promise<boolean> {
  const kept: string[] = [];
  for (const metric of metricChanges(plan, 'delete')) {
    // Terraform fails at an alert that cannot be deleted, and the next run must still find its metric.
    if (!(await deleteOwnAlert(google, plan, metric))) continue;
    await requestMetric(google, 'DELETE', metric).catch(({ message }: Error) => {
      kept.push(metric.address);
      print(
        `Warning: the log-based metric ${nameOf(metric)} was not deleted. Fix the cause, and delete it yourself. ${message.split('\n')[0]}`,
      );
    });
  }
  if (kept.length > 0) await root.forget((address) => kept.includes(address));
  return kept.length > 0;
}

/** The alert "failing subscribers" uses a metric with the same label in the module. Returns false if that alert remains. */
async function deleteOwnAlert(google: GoogleProject, plan: Plan, metric: ResourceChange): Promise<boolean> {
  const address = metric.address.replace(metric.type, 'google_monitoring_alert_policy');
  const name = pendingChanges(plan).find((each) => each.address === address)?.change.before?.['name'];
  if (typeof name !== 'string') return true;
  return google
    .forOptionalCalls()
    .request('DELETE', 'monitoring', `v3/${name}`)
    .then(
      () => true,
      () => false,
    );
}

/** Returns the metrics that an earlier run has left behind, and that the plan would fail to create again. */
export async function findKeptMetrics(
  google: GoogleProject,
  plan: Plan,
): Promise<readonly TerraformImport[]> {
  const lookups = metricChanges(plan, 'create').map(async (metric) =>
    (await requestMetric(google, 'GET', metric).catch(() => undefined))
      ? { address: metric.address, id: `${google.id} ${nameOf(metric)}` }
      : [],
  );
  return (await Promise.all(lookups)).flat();
}
