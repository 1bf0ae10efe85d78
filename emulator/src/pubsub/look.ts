/**
 * What the server holds, for a person who looks at it. A look takes no message, no lease and no delivery attempt, sets
 * no timer and counts as no call of a client, so the faults of a plan and the expiry of subscriptions do not notice it.
 */
import type { Ended, Totals } from './recent.ts';
import type { Registry } from './registry.ts';
import type { Waiting } from './waiting.ts';
import type { Subscription, Topic } from './wire.ts';

export type TopicLook = Readonly<{ config: Topic; subscriptions: readonly string[] }>;
export type SubscriptionLook = Readonly<{
  config: Subscription;
  /** Not delivered, backing off included. */
  waiting: number;
  inFlight: number;
}>;

export type PubsubLook = Readonly<{
  topics(): readonly TopicLook[];
  subscriptions(): readonly SubscriptionLook[];
  /** In the order of publishing, at most `limit`. Empty for a subscription that is not there. */
  waiting(subscription: string, limit: number): readonly Waiting[];
  /** The deliveries that ended last, the latest first. */
  ended(): readonly Ended[];
  totals(subscription: string): Totals;
  /** The names of a topic's snapshots. */
  snapshots(topic: string): readonly string[];
}>;

export function pubsubLook(registry: Registry): PubsubLook {
  return {
    topics: () =>
      [...registry.topicNames()].map((name) => ({
        config: registry.topic(name),
        subscriptions: registry.topicSubscriptions(name),
      })),
    subscriptions: () =>
      [...registry.states()].map(({ config, delivery }) => ({
        config: config(),
        waiting: delivery.backlog(),
        inFlight: delivery.outstanding(),
      })),
    waiting: (subscription, limit) => registry.find(subscription)?.delivery.look(limit) ?? [],
    ended: () => registry.recent.all(),
    totals: (subscription) => registry.recent.totals(subscription),
    snapshots: (topic) =>
      registry.snapshots.list().flatMap((each) => (each.topic === topic ? [each.name] : [])),
  };
}
