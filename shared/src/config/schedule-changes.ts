/**
 * The subscription NAME-schedule-changes, which pushes each change of a consumer's schedules to Desk's worker. The
 * deployments, `dev` and the doctor take its rule from here. deploy/gcloud/schedule-changes.bash repeats it for a run by hand.
 */
import { NAME_SUFFIXES } from './names.ts';

export const CHANGE_SUBSCRIPTION = {
  keyFilter: 'attributes:scheduleKey',
  /** Pub/Sub's limit. */
  maxFilterBytes: 256,
  /** The worker's timeout is 70 s. */
  ackDeadlineSeconds: 90,
  retentionSeconds: 7 * 86_400,
  /** The backoff does not grow, because a task waits only briefly for the notices after an outage. */
  backoffSeconds: 10,
} as const;

type Consumer = Readonly<{
  kind: string;
  /** Whether it stores delayed messages in the ledger. */
  hasLedger: boolean;
  /** Its policies, as environment variables. */
  variables: Readonly<Record<string, string>>;
  filter: string | undefined;
  isExisting: boolean;
  hasWorker: boolean;
}>;

/** `obstacle` completes the sentence "It has no such subscription, because …". */
export type ChangeRoute = Readonly<{ filter: string } | { obstacle: string }>;

/**
 * Returns undefined if the consumer has no schedules that a publisher can change. The worker must get only changes that
 * the consumer gets, under the same key, because any other change would hold a wanted reminder.
 */
export function decideChangeRoute(consumer: Consumer): ChangeRoute | undefined {
  const { kind, hasLedger, variables, filter: ownFilter, isExisting, hasWorker } = consumer;
  if (!hasLedger || kind === 'saga' || 'DEBOUNCE_KEY' in variables) return undefined;
  if (isExisting) return { obstacle: 'its subscription is `existing`, so its filter can change at any time' };
  if ('SELECT_SCHEDULE_KEY' in variables)
    return { obstacle: 'it selects its `scheduleKey`, and a filter can find only the attribute' };
  const { keyFilter, maxFilterBytes } = CHANGE_SUBSCRIPTION;
  const filter = ownFilter === undefined ? keyFilter : `${keyFilter} AND (${ownFilter})`;
  if (Buffer.byteLength(filter) > maxFilterBytes)
    return { obstacle: `its filter has more than ${maxFilterBytes - `${keyFilter} AND ()`.length} bytes` };
  return hasWorker ? { filter } : { obstacle: "the deployment does not run Desk's worker (`desk: false`)" };
}

export const describeChangeObstacle = (consumer: string, obstacle: string): string =>
  `While ${consumer} is down or behind, a reminder that was canceled or moved can still arrive. It has no subscription for the changes to its schedules, because ${obstacle}.`;

/** Tells the toolkit's subscription from another program's, even without its endpoint. `name` may be a full name. */
export const isChangeSubscription = ({
  name,
  filter,
}: Readonly<{ name: string; filter?: string | undefined }>): boolean =>
  name.endsWith(NAME_SUFFIXES.changesSubscription) &&
  filter?.startsWith(CHANGE_SUBSCRIPTION.keyFilter) === true;
