/** The supported methods of google.pubsub.v1.Subscriber. */
import type { ServerUnaryCall, UntypedServiceImplementation } from '@grpc/grpc-js';
import type { Clock } from '../../time/clock.ts';
import { invalidArgument } from '../../edge/status.ts';
import { assertAckIds } from '../delivery/ack-ids.ts';
import { assertDeadline } from './ack-deadline.ts';
import type { DropsAck } from './dropped-acks.ts';
import { acknowledgeInOrder, assertAllValid } from './exactly-once.ts';
import { unary, type Log } from '../../edge/unary.ts';
import { projectPrefix } from '../names.ts';
import { paginate } from '../paging.ts';
import { pull, type PullRequest, type PullResponse } from './pull.ts';
import { envelopeVersion, parsePushConfig } from '../settings/push-config.ts';
import type { Registry } from '../registry-operations.ts';
import { snapshotMethods } from './snapshot-methods.ts';
import { streamingPull, type StreamingPullCall } from './streaming-pull.ts';
import {
  assertPullIfExactlyOnce,
  applySubscriptionUpdate,
  newSubscription,
} from '../settings/subscription-config.ts';
import type { FieldMask, Paging, PushConfig, Subscription } from '../wire.ts';

const EMPTY_PUSH_CONFIG: PushConfig = { pushEndpoint: '', attributes: {}, oidcToken: null };

type SubscriptionRequest = Readonly<{ subscription: string }>;
type UpdateSubscriptionRequest = Readonly<{
  subscription: Subscription | null;
  updateMask: FieldMask | null;
}>;
type AckIdsRequest = SubscriptionRequest & Readonly<{ ackIds: readonly string[] }>;

export function subscriberMethods(
  registry: Registry,
  clock: Clock,
  log: Log,
  dropsAck: DropsAck,
  ready: Promise<void> = Promise.resolve(),
): UntypedServiceImplementation {
  /**
   * The dead-letter topic must exist when it is configured. If it is deleted later, messages stay in the subscription.
   */
  const requireDeadLetterTopic = (config: Subscription): Subscription => {
    if (config.deadLetterPolicy !== null) registry.topic(config.deadLetterPolicy.deadLetterTopic);
    return config;
  };
  const toResponse = (config: Subscription): Subscription => ({
    ...config,
    // Like the service, return an empty push config instead of null for a pull subscription.
    pushConfig: config.pushConfig ?? EMPTY_PUSH_CONFIG,
    topicMessageRetentionDuration: registry.topicRetention(config.topic),
  });
  return {
    CreateSubscription: unary(log, (request: Subscription) =>
      toResponse(
        registry.createSubscription(requireDeadLetterTopic(newSubscription(request, registry.signs))),
      ),
    ),
    GetSubscription: unary(log, ({ subscription }: SubscriptionRequest) =>
      toResponse(registry.subscription(subscription).config()),
    ),
    UpdateSubscription: unary(log, ({ subscription, updateMask }: UpdateSubscriptionRequest) => {
      if (subscription === null)
        throw invalidArgument('The UpdateSubscriptionRequest names no subscription.');
      const currentConfig = registry.subscription(subscription.name).config();
      const updatedConfig = applySubscriptionUpdate(currentConfig, subscription, updateMask, registry.signs);
      return toResponse(
        registry.replaceSubscription(
          updatedConfig.deadLetterPolicy === currentConfig.deadLetterPolicy
            ? updatedConfig
            : requireDeadLetterTopic(updatedConfig),
        ),
      );
    }),
    DeleteSubscription: unary(log, ({ subscription }: SubscriptionRequest) => {
      registry.deleteSubscription(subscription);
      return {};
    }),
    ListSubscriptions: unary(log, (request: Paging & { project: string }) => {
      const prefix = projectPrefix(request.project, 'subscriptions');
      const projectSubscriptions = [...registry.subscriptionNames()].filter((name) =>
        name.startsWith(prefix),
      );
      const { names, nextPageToken } = paginate(projectSubscriptions, request);
      return {
        subscriptions: names.map((name) => toResponse(registry.subscription(name).config())),
        nextPageToken,
      };
    }),
    ModifyPushConfig: unary(log, (request: SubscriptionRequest & { pushConfig: PushConfig | null }) => {
      const currentConfig = registry.subscription(request.subscription).config();
      const version = envelopeVersion(currentConfig.pushConfig);
      const updatedConfig = {
        ...currentConfig,
        pushConfig: parsePushConfig(request.pushConfig, registry.signs, version),
      };
      assertPullIfExactlyOnce(updatedConfig);
      registry.replaceSubscription(updatedConfig);
      return {};
    }),
    Acknowledge: unary(log, ({ subscription, ackIds }: AckIdsRequest) => {
      const { delivery, config, expiration } = registry.subscription(subscription);
      const { enableExactlyOnceDelivery } = config();
      assertAckIds(ackIds, enableExactlyOnceDelivery);
      expiration.used();
      if (enableExactlyOnceDelivery) assertAllValid(acknowledgeInOrder(delivery, ackIds));
      else delivery.acknowledge(ackIds);
      return {};
    }),
    ModifyAckDeadline: unary(
      log,
      ({ subscription, ackIds, ackDeadlineSeconds }: AckIdsRequest & { ackDeadlineSeconds: number }) => {
        const { delivery, config, expiration } = registry.subscription(subscription);
        const { enableExactlyOnceDelivery } = config();
        assertAckIds(ackIds, enableExactlyOnceDelivery);
        assertDeadline(ackDeadlineSeconds);
        expiration.used();
        const invalidIds = delivery.modifyAckDeadlines(new Map(ackIds.map((id) => [id, ackDeadlineSeconds])));
        if (enableExactlyOnceDelivery) assertAllValid({ invalidAckIds: invalidIds });
        return {};
      },
    ),
    Pull: unary(log, (request: PullRequest, call: ServerUnaryCall<PullRequest, PullResponse>) =>
      pull(registry, clock, {
        request,
        cancelled: () => call.cancelled,
        onCancelled: (callback) => call.on('cancelled', callback),
      }),
    ),
    ...snapshotMethods(registry, log),
    // A subscriber that reconnects to a starting stack would exit with NOT_FOUND before its subscription is created.
    // The listeners must be added at once, because an interceptor may already have read the first request.
    StreamingPull(call: StreamingPullCall) {
      streamingPull(registry, call.pause(), dropsAck);
      void ready.then(() => call.resume());
    },
  };
}
