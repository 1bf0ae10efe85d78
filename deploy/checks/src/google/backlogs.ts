/** Cloud Monitoring's metric `subscription/num_undelivered_messages`: https://cloud.google.com/monitoring/api/metrics_gcp */
import type { Call, Reply } from './call.ts';
import { listReply } from './standard-methods.ts';

/** Replies to a query for one subscription's backlog. A subscription that `counts` lacks has no time series. */
export function backlogReply(
  { api, query }: Call,
  counts: Readonly<Record<string, number>>,
): Reply | undefined {
  const [, id] = /num_undelivered_messages".*subscription_id = "(.+)"/.exec(query.get('filter') ?? '') ?? [];
  if (api !== 'monitoring' || id === undefined) return undefined;
  const series = {
    resource: { type: 'pubsub_subscription', labels: { project_id: 'demo-project', subscription_id: id } },
    // The newest point comes first.
    points: [counts[id], 1].map((count, age) => ({
      interval: {
        endTime: new Date(Date.parse(query.get('interval.endTime') ?? '') - age * 60_000).toISOString(),
      },
      value: { int64Value: String(count) },
    })),
  };
  return listReply('timeSeries', id in counts ? [series] : []);
}

/** A deployment of release 0.15.0 pushes each dead letter to Desk's worker at once, so these subscriptions are empty. */
export function emptyStoreReply(call: Call): Reply | undefined {
  const [, id] = /subscription_id = "(.+-dead-letters-store)"/.exec(call.query.get('filter') ?? '') ?? [];
  return id === undefined ? undefined : backlogReply(call, { [id]: 0 });
}
