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
 * Deletes the plan's retired metrics, and runs `apply`. If Terraform failed to delete a metric, it would also keep the
 * functions that the metric names. A metric that remains therefore leaves the state, which makes the plan stale.
 */
export async function withoutRetiredMetrics(
  google: GoogleProject,
  root: Pick<TerraformRoot, 'forget'>,
  plan: Plan,
  apply: (isPlanStale: boolean) => Promise<void>,
): Promise<void> {
  const kept: ResourceChange[] = [];
  for (const metric of metricChanges(plan, 'delete'))
    await requestMetric(google, 'DELETE', metric).catch(() => kept.push(metric));
  if (kept.length > 0) await root.forget((address) => kept.some((each) => each.address === address));
  try {
    await apply(kept.length > 0);
  } finally {
    // Tries again, because Terraform may have deleted the alert that used the metric, such as "failing subscribers".
    for (const metric of kept)
      await requestMetric(google, 'DELETE', metric).catch(({ message }: Error) => {
        print(
          `Warning: the log-based metric ${nameOf(metric)} was not deleted. Fix the cause, and delete it yourself. ${message.split('\n')[0]}`,
        );
      });
  }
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
