/** Finds the backlogs that a deployment would delete. No option permits deleting a backlog that a metric shows. */
import type { GoogleProject } from './google/google-project.ts';
import { findLackingPermissions } from './google/permissions.ts';
import type { MessageLossRisk } from './losses.ts';

/** The IDs of the subscriptions that a deployment deletes: with a snapshot (`moved`), or without one (`discarded`). */
export type DeletedSubscriptions = Readonly<Record<'moved' | 'discarded', readonly string[]>>;

type Findings = Readonly<{ losses: readonly MessageLossRisk[]; notes: readonly string[] }>;

type TimeSeries = Readonly<{
  resource?: Readonly<{ labels?: Readonly<Record<string, string>> }>;
  /** The newest point comes first. */
  points?: readonly Readonly<{
    interval?: Readonly<{ endTime?: string }>;
    value?: Readonly<{ int64Value?: string }>;
  }>[];
}>;

/** The number of unacknowledged messages, and when Pub/Sub counted them. */
type BacklogSample = Readonly<{ count: number; timeMs: number }>;

const MOVE_PERMISSIONS = [
  'pubsub.snapshots.create',
  'pubsub.snapshots.delete',
  'pubsub.snapshots.list',
  'pubsub.snapshots.seek',
  'pubsub.subscriptions.consume',
];

/** Pub/Sub samples a backlog every minute, and a sample takes up to two minutes to appear. */
const SAMPLE_WINDOW_MS = 10 * 60_000;

export async function findBacklogLosses(
  google: GoogleProject,
  { moved, discarded }: DeletedSubscriptions,
): Promise<Findings> {
  const losses = [...(await findUnmovableBacklogs(google, moved))];
  const unmeasured: string[] = [];
  for (const id of discarded) {
    const sample = await readBacklog(google.forOptionalCalls(), id).catch((error: Error) => error);
    if (sample instanceof Error) losses.push(lossOfUnreadBacklog(id, sample));
    else if (sample === undefined) unmeasured.push(id);
    else if (sample.count > 0) losses.push(lossOfBacklog(google.id, id, sample.count));
  }
  const warning = `Warning: Cloud Monitoring has no recent backlog figure for ${unmeasured.join(', ')}, so check yourself that no message waits there.`;
  return { losses, notes: unmeasured.length > 0 ? [warning] : [] };
}

const lossOfUnreadBacklog = (id: string, error: Error): MessageLossRisk => ({
  name: `subscriptions/${id}`,
  option: 'accept',
  problem: `The subscription ${id} would be deleted, and its backlog cannot be read. ${error.message.replace(/^Cannot read \S+ |\n.*/gs, '')}`,
  remedy:
    'Try again with monitoring.googleapis.com enabled and with roles/monitoring.viewer, or check yourself that it is empty.',
});

const lossOfBacklog = (project: string, id: string, count: number): MessageLossRisk => ({
  problem: `The subscription ${id} would be deleted with ${count} waiting ${count === 1 ? 'message' : 'messages'}.`,
  remedy: [
    'Process them, or discard them with this command. The count takes a few minutes to change.',
    `    gcloud pubsub subscriptions seek ${id} --time=+PT0S --project=${project}`,
    '  If messages that you do not need keep arriving, delete the subscription yourself:',
    `    gcloud pubsub subscriptions delete ${id} --project=${project}`,
  ].join('\n'),
});

async function findUnmovableBacklogs(
  google: GoogleProject,
  ids: readonly string[],
): Promise<readonly MessageLossRisk[]> {
  if (ids.length === 0) return [];
  // If the permissions cannot be tested, a rejected snapshot still stops the deployment before the deletion.
  const lacking = await findLackingPermissions(google.forOptionalCalls(), MOVE_PERMISSIONS).catch(() => []);
  if (!lacking?.length) return [];
  return [
    {
      problem: `A snapshot must move the backlog of ${ids.join(', ')}, but you lack ${lacking.join(', ')}.`,
      remedy: 'Get these permissions on the project, for example with roles/pubsub.admin.',
    },
  ];
}

/** Returns the newest sample, or undefined if there is no recent one. Throws if the read fails. */
export async function readBacklog(google: GoogleProject, id: string): Promise<BacklogSample | undefined> {
  const nowMs = Date.now();
  const query = new URLSearchParams({
    filter: `metric.type = "pubsub.googleapis.com/subscription/num_undelivered_messages" AND resource.labels.subscription_id = "${id}"`,
    'interval.startTime': new Date(nowMs - SAMPLE_WINDOW_MS).toISOString(),
    'interval.endTime': new Date(nowMs).toISOString(),
  });
  const path = `v3/projects/${google.id}/timeSeries?${query.toString()}`;
  const series = await google.list<TimeSeries>('monitoring', path, 'timeSeries');
  if (series === undefined) throw new Error('The Cloud Monitoring API is disabled.');
  // A metrics scope can include a subscription with the same ID in another project.
  const point = series.find(
    ({ resource: { labels = {} } = {} }) =>
      labels['subscription_id'] === id && (labels['project_id'] ?? google.id) === google.id,
  )?.points?.[0];
  return (
    point && {
      count: Number(point.value?.int64Value ?? 0),
      timeMs: Date.parse(point.interval?.endTime ?? '') || 0,
    }
  );
}
