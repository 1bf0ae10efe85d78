/** Derives the subscriptions through which Desk's worker learns of the changes to schedules. */
import {
  CHANGE_SUBSCRIPTION,
  decideChangeRoute,
  DELAYING_KINDS,
  describeChangeObstacle,
  NAME_SUFFIXES,
  policyVariables,
  usesQueue,
} from '../../../shared/src/config/index.ts';
import type { Config } from './config.ts';
import type { ChangeSubscription } from './topology.ts';

function listRoutes({ desk, functions, subscribers }: Config) {
  const consumers = [
    ...Object.entries(functions).map(([consumer, each]) => ({
      consumer,
      kind: each.kind,
      topic: each.from,
      filter: each.filter,
      hasLedger: DELAYING_KINDS.includes(each.kind) && each.env['DELAY_LEDGER'] !== 'off',
      variables: policyVariables(each),
      isExisting: false,
    })),
    ...Object.entries(subscribers).map(([consumer, each]) => ({
      consumer,
      kind: 'subscriber',
      topic: each.topic,
      filter: each.filter,
      hasLedger: usesQueue(each),
      variables: policyVariables(each),
      isExisting: each.existing === true,
    })),
  ];
  return consumers.flatMap((each) => {
    const route = decideChangeRoute({ ...each, hasWorker: desk !== false });
    return route ? [{ consumer: each.consumer, topic: each.topic, route }] : [];
  });
}

/** `sourceOf` returns the ID of a consumer's own subscription. */
export function deriveChangeSubscriptions(
  config: Config,
  sourceOf: (consumer: string, topic: string) => string,
): readonly ChangeSubscription[] {
  const { ackDeadlineSeconds, retentionSeconds, backoffSeconds } = CHANGE_SUBSCRIPTION;
  return listRoutes(config).flatMap(({ consumer, topic, route }) =>
    'filter' in route
      ? {
          name: consumer + NAME_SUFFIXES.changesSubscription,
          consumer,
          source: sourceOf(consumer, topic),
          topic,
          filter: route.filter,
          ackDeadlineSeconds,
          retentionSeconds,
          retry: { minimumBackoffSeconds: backoffSeconds, maximumBackoffSeconds: backoffSeconds },
        }
      : [],
  );
}

/** Returns a note for each consumer that has schedules and cannot have the subscription. */
export const describeChangeObstacles = (config: Config): readonly string[] =>
  listRoutes(config).flatMap(({ consumer, route }) =>
    'obstacle' in route ? describeChangeObstacle(consumer, route.obstacle) : [],
  );
