/**
 * The runtime state of one subscription: its message delivery and, for a push subscription, its push consumer. When the
 * subscription is removed, its open calls fail and its outstanding messages can no longer be acked or nacked.
 */
import type { Clock } from '../time/clock.ts';
import { forwardToDeadLetterTopic } from './delivery/dead-letter.ts';
import { createDelivery } from './delivery/delivery.ts';
import { createBacklogFactory } from './delivery/fault-injecting-backlog.ts';
import { parseFilter } from '../../../shared/src/config/index.ts';
import { startPush, type Push, type PushSettings } from './push/push.ts';
import { expiration } from './expiration.ts';
import type { RecentDeliveries } from './delivery/recent-deliveries.ts';
import { endCalls, type SubscriptionState } from './subscription-state.ts';
import { durationMs, type PubsubMessage, type Subscription } from './wire.ts';

export type ActiveSubscription = SubscriptionState & {
  current: Subscription;
  push: Push | undefined;
  /** The clock for the subscription's timers, which do not fire after the subscription has expired. */
  readonly clock: Clock;
};

/** Pushes a subscription to a test's process. It is no part of the state, so it outlasts a reset or a load. */
export type TestPush = Readonly<{ pushEndpoint: string; ackDeadlineSeconds: number }>;

export type ActiveSubscriptionPorts = PushSettings &
  Readonly<{
    clock: Clock;
    /** By subscription name. */
    testPushes: ReadonlyMap<string, TestPush>;
    topics: Readonly<{ has(name: string): boolean }>;
    publish: (topic: string, messages: readonly PubsubMessage[]) => Readonly<{ deliver(): void }>;
    topicRetentionMs: (topic: string) => number;
    recent: RecentDeliveries;
    /** Returns false if the subscription has expired, and deletes it in that case. */
    lives: (activeSubscription: ActiveSubscription) => boolean;
  }>;

/** Creates the runtime state. Pushing does not start until `syncPushConsumer` is called. */
export function createActiveSubscription(
  ports: ActiveSubscriptionPorts,
  config: Subscription,
  nextAckId: () => string,
): ActiveSubscription {
  const { log, faults, topics, publish, topicRetentionMs, lives, recent } = ports;
  const { now } = ports.clock;
  const clock: Clock = {
    ...ports.clock,
    after: (milliseconds, callback) =>
      ports.clock.after(milliseconds, () => void (lives(activeSubscription) && callback())),
  };
  const mutableState: Pick<ActiveSubscription, 'current' | 'push'> = { current: config, push: undefined };
  const currentConfig = (): Subscription => mutableState.current;
  // A seek can reach any message that the topic retains, so use the longer of the two retention periods.
  const retentionMs = (): number => {
    const { messageRetentionDuration, topic } = currentConfig();
    const subscriptionRetentionMs =
      messageRetentionDuration === null ? Infinity : durationMs(messageRetentionDuration);
    return Math.max(subscriptionRetentionMs, topicRetentionMs(topic));
  };
  const delivery = createDelivery(
    clock,
    currentConfig,
    createBacklogFactory(faults, now, currentConfig),
    nextAckId,
    forwardToDeadLetterTopic(currentConfig, topics, publish, log),
    retentionMs,
    ({ message, publishTimeMs, bytes, failures }, endReason, consumerKind) => {
      const subscription = currentConfig().name;
      recent.add(
        { subscription, message, publishTimeMs, endedMs: now(), how: endReason, by: consumerKind, failures },
        bytes,
      );
    },
  );
  const countPushesInFlight = (): number => mutableState.push?.inFlight() ?? 0;
  const matchesFilter = parseFilter(config.filter);
  const openCalls: ActiveSubscription['open'] = new Map();
  const activeSubscription = Object.assign(mutableState, {
    clock,
    config: currentConfig,
    delivery,
    expiration: expiration(now, currentConfig, () => openCalls.size > 0),
    matches: matchesFilter,
    pushing: countPushesInFlight,
    open: openCalls,
  });
  return activeSubscription;
}

/** Starts, replaces or stops the push consumer to match the current configuration. */
export function syncPushConsumer(ports: ActiveSubscriptionPorts, state: ActiveSubscription): void {
  const { clock, config, delivery, expiration } = state;
  state.push?.stop();
  const { name, detached } = state.current;
  const testPush = ports.testPushes.get(name);
  const testConfig = testPush && { pushEndpoint: testPush.pushEndpoint, attributes: {} };
  const pushConfig = detached ? null : (state.current.pushConfig ?? testConfig ?? null);
  state.push =
    pushConfig === null
      ? undefined
      : startPush(
          { ...ports, clock, delivery, pushed: expiration.used, keepsFullRate: testPush !== undefined },
          testPush ? () => ({ ...config(), ackDeadlineSeconds: testPush.ackDeadlineSeconds }) : config,
          pushConfig,
        );
}

/** Permanently stops the subscription's calls, pushes and timers. */
export function closeSubscription(state: ActiveSubscription, error: Error): void {
  endCalls(state, error);
  state.push?.abort();
  // Revoke the outstanding deliveries, so that they cannot fail later and reach a dead-letter topic.
  state.delivery.restart([], []);
  state.delivery.close();
}
