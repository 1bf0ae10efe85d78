/**
 * Finds the subscriptions that an interrupted run has created for a subscriber under an ID that the file no longer has.
 * Terraform's state lacks them, and such a subscription may hold the only copy of the subscriber's backlog.
 */
import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import { hasStatus } from '../google/google-errors.ts';
import type { GoogleProject } from '../google/google-project.ts';
import { findBacklogObstacle } from '../replacement-messages.ts';
import {
  DEPLOYMENT_LABEL,
  PENDING_LABEL,
  type Plan,
  plannedSubscribers,
  type ResourceChange,
  subscriberOf,
} from './plan.ts';

type Labels = Readonly<Record<string, string>>;
type Subscription = Readonly<{
  name: string;
  topic?: string;
  enableMessageOrdering?: boolean;
  labels?: Labels;
}>;

/** By the address of the subscriber's planned subscription. */
export type AbandonedSubscriptions = ReadonlyMap<string, readonly Subscription[]>;

/** Identifies the subscriber of a pending subscription. It is removed together with the pending label. */
export const SUBSCRIBER_LABEL = 'pubsub-guarantees-pending-subscriber';

/** Returns the label's value, which is a hash because a label cannot hold every name. */
export function subscriberLabelOf(resource: ResourceChange): string | undefined {
  const subscriber = subscriberOf(resource);
  if (subscriber === undefined || !resource.change.after) return undefined;
  const deployment = (resource.change.after['effective_labels'] as Labels | undefined)?.[DEPLOYMENT_LABEL];
  return createHash('sha256')
    .update(`${deployment ?? ''}/${subscriber}`)
    .digest('hex')
    .slice(0, 32);
}

/** Returns the abandoned subscriptions on each subscriber's planned topic. */
export async function findAbandonedSubscriptions(
  google: GoogleProject,
  plan: Plan,
): Promise<AbandonedSubscriptions> {
  const changes = (plan.resource_changes ?? []).filter(({ type }) => type === 'google_pubsub_subscription');
  const subscribers = changes.filter((each) => subscriberLabelOf(each) !== undefined);
  if (subscribers.length === 0) return new Map();
  const usedIds = new Set([
    ...changes.flatMap(({ change }) => [change.before?.['name'], change.after?.['name']]),
    // An `existing` subscription is no resource of the plan.
    ...plannedSubscribers(plan)
      .flatMap((each) => Object.entries(each))
      .map(([name, { subscription = name }]) => subscription),
  ]);
  const live = await google
    .list<Subscription>('pubsub', `projects/${google.id}/subscriptions`, 'subscriptions')
    .catch((error: unknown) => {
      if (hasStatus(error, 403)) return [];
      throw error;
    });
  const unused = (live ?? []).filter(
    ({ name, labels = {} }) => PENDING_LABEL in labels && !usedIds.has(basename(name)),
  );
  return new Map(
    subscribers.map((each) => [
      each.address,
      unused.filter(
        ({ topic, labels }) =>
          topic === each.change.after?.['topic'] && labels?.[SUBSCRIBER_LABEL] === subscriberLabelOf(each),
      ),
    ]),
  );
}

/** Throws if no snapshot can move the backlog of `abandoned` to the planned subscription. */
export function requireMovableBacklog(abandoned: Subscription, { change: { after } }: ResourceChange): void {
  const obstacle = findBacklogObstacle(
    { topic: abandoned.topic, isOrdered: abandoned.enableMessageOrdering === true },
    { topic: after?.['topic'], isOrdered: after?.['enable_message_ordering'] === true },
  );
  if (obstacle === undefined) return;
  throw new Error(
    `An interrupted deployment has left the backlog of ${String(after?.['name'])} in ${basename(abandoned.name)}. No snapshot can move it, because ${obstacle}.\nFirst deploy without \`orderingKeys\`, and let the backlog drain. To discard it instead, run:\n  gcloud pubsub subscriptions delete ${abandoned.name}`,
  );
}
