/**
 * Raises the retention of an entry of `subscriptions` from the seven days with which release 0.15.0 created it. Terraform
 * leaves that setting to the operator, so `deploy` changes it itself. deploy/gcloud/declared.bash does the same.
 */
import type { GoogleProject } from '../google/google-project.ts';
import { DECLARED_LABEL, declaredSubscriptionOf, nameOf, type Plan } from './plan.ts';

type Labels = Readonly<Record<string, string>>;

/** Every deployment sets this label. A subscription that has it is not raised again, so an operator can lower it. */
const RETENTION_LABEL = 'pubsub-guarantees-retention';

/** A longer retention must not exceed an expiry, and would store more acknowledged messages. */
export const isRetentionRaised = (
  live: Readonly<{
    labels?: Labels | undefined;
    messageRetentionDuration?: unknown;
    retainAckedMessages?: unknown;
    expirationPolicy?: Readonly<{ ttl?: string }> | undefined;
  }>,
): boolean =>
  live.labels?.[DECLARED_LABEL] !== undefined &&
  live.labels[RETENTION_LABEL] === undefined &&
  live.messageRetentionDuration === '604800s' &&
  live.retainAckedMessages !== true &&
  !live.expirationPolicy?.ttl;

export const describeRaisedRetention = (id: string): string =>
  `The retention of the subscription ${id} rises from 7 to 31 days. Later deployments keep any value that you set.`;

/** Returns the IDs of the subscriptions to raise. */
export const findShortRetentions = ({ resource_changes: changes = [] }: Plan): readonly string[] =>
  changes
    .filter(
      ({ address, change: { actions, before } }) =>
        declaredSubscriptionOf(address) !== undefined &&
        actions.join() === 'update' &&
        isRetentionRaised({
          labels: before?.['effective_labels'] as Labels | undefined,
          messageRetentionDuration: before?.['message_retention_duration'],
          retainAckedMessages: before?.['retain_acked_messages'],
          expirationPolicy: (before?.['expiration_policy'] as { ttl?: string }[] | undefined)?.[0],
        }),
    )
    .map(nameOf);

/** Call this before the apply, which sets the label. */
export async function raiseRetentions(google: GoogleProject, plan: Plan): Promise<void> {
  const patch = {
    subscription: { messageRetentionDuration: '2678400s' },
    updateMask: 'messageRetentionDuration',
  };
  for (const id of findShortRetentions(plan))
    await google.request('PATCH', 'pubsub', encodeURI(`projects/${google.id}/subscriptions/${id}`), patch);
}
