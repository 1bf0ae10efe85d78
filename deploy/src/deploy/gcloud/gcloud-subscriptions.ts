/** Compares the functions' deployed subscriptions with the config file. */
import { basename } from 'node:path';
import type { Topology } from '../../config/index.ts';
import { deliveryLimitsOf } from '../../../../shared/src/config/index.ts';
import type { DeploymentLayout } from '../losses.ts';
import { describeKeptPause, describeKeptRetention } from '../precautions.ts';
import { findBacklogObstacle } from '../replacement-messages.ts';
import type { Inventory, Subscription } from './gcloud-inventory.ts';

/** `obstacle` is the reason why the backlog cannot move. */
type Replacement = Readonly<{ name: string; obstacle: string | undefined }>;

export const findReplacements = (
  { functions }: Topology,
  { subscriptions }: Inventory,
  currentLayout: DeploymentLayout,
): readonly Replacement[] =>
  functions.flatMap(({ name, subscription, from, filter, orderingKeys }) => {
    const existing = subscriptions.get(subscription);
    if (existing === undefined) return [];
    const obstacle = findBacklogObstacle(
      { topic: existing.topic, isOrdered: existing.enableMessageOrdering === true },
      { topic: from, isOrdered: orderingKeys === true },
    );
    return obstacle || currentLayout.functions[name]?.filter !== filter
      ? { name: subscription, obstacle }
      : [];
  });

export const describeKeptOrdering = (
  { functions }: Topology,
  { subscriptions }: Inventory,
  replaced: readonly string[],
): readonly string[] =>
  functions.flatMap(({ subscription, orderingKeys }) =>
    !orderingKeys &&
    subscriptions.get(subscription)?.enableMessageOrdering &&
    !replaced.includes(subscription)
      ? `The subscription ${subscription} keeps its message ordering, because Pub/Sub cannot turn that off.`
      : [],
  );

/** The script sets these policies together with the endpoint, and they stay during an operator's pause. */
export const wasConnected = (subscription: Subscription | undefined): boolean =>
  (subscription?.retryPolicy ?? subscription?.deadLetterPolicy) !== undefined;

/** Describes the pauses and raised retentions that deploy/gcloud/subscriptions.bash keeps. */
export function describePrecautions(
  { project, functions }: Topology,
  inventory: Inventory,
): readonly string[] {
  return functions.flatMap(({ name, kind, subscription }) =>
    [subscription, `${name}-return`].flatMap((id) => {
      const live = inventory.subscriptions.get(id);
      const isPaused = isDeployed(inventory, name) && wasConnected(live) && !live?.pushConfig?.pushEndpoint;
      const { retentionSeconds } = deliveryLimitsOf(kind);
      const seconds = Number.parseFloat(live?.messageRetentionDuration ?? '');
      return [
        ...(isPaused ? [describeKeptPause(id)] : []),
        ...(seconds > retentionSeconds
          ? [describeKeptRetention(project, id, seconds, retentionSeconds)]
          : []),
      ];
    }),
  );
}

const isDeployed = ({ functions }: Inventory, name: string): boolean =>
  functions.some((each) => basename(each.name) === name);

/** Returns the deployed functions whose subscription an interrupted run has deleted, or replaced and not connected. */
export const findInterruptedReplacements = (
  { functions }: Topology,
  inventory: Inventory,
): readonly string[] =>
  functions
    .filter(
      ({ name, subscription }) =>
        isDeployed(inventory, name) && !wasConnected(inventory.subscriptions.get(subscription)),
    )
    .map(({ name }) => name);
