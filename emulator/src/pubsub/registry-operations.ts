/** The interface to the server's topics and subscriptions, implemented in registry.ts. */
import type { Steps } from '../collections/steps.ts';
import type { Policies } from '../iam/policies.ts';
import type { Collection } from '../iam/roles.ts';
import type { TestPush } from './active-subscription.ts';
import type { UnackedMessage } from './delivery/backlog.ts';
import type { RecentDeliveries } from './delivery/recent-deliveries.ts';
import type { StoredMessage } from './delivery/stored-messages.ts';
import type { MessageIds } from './message-ids.ts';
import type { Schema, Schemas } from './schemas/schemas.ts';
import type { Snapshots } from './snapshots.ts';
import type { SubscriptionState } from './subscription-state.ts';
import type { Duration, PubsubMessage, Subscription, Topic } from './wire.ts';

export type Registry = Readonly<{
  /** Whether pushes can carry OIDC tokens. */
  signs: boolean;
  /** Creates a topic. `retainedMessages` holds the messages that it starts with, for example from a saved state. */
  createTopic(topic: Topic, retainedMessages?: Set<StoredMessage>): Topic;
  /** These lookups throw NOT_FOUND, or INVALID_ARGUMENT for a malformed name. */
  topic(name: string): Topic;
  replaceTopic(topic: Topic): Topic;
  deleteTopic(name: string): void;
  subscription(name: string): SubscriptionState;
  /** Returns undefined if the subscription does not exist. */
  find(name: string): SubscriptionState | undefined;
  deleteSubscription(name: string): void;
  /** Drops the backlog, stops deliveries permanently and removes the subscription from its topic. */
  detachSubscription(name: string): void;
  /** Returns the topic's message retention, or null if the topic was deleted. */
  topicRetention(topic: string): Duration | null;
  /** Returns the messages that the topic retains, or none if the topic was deleted. */
  retained(topic: string): readonly StoredMessage[];
  snapshots: Snapshots;
  /** Delete schemas and revisions with the two methods below, which also update the affected topics. */
  schemas: Omit<Schemas, 'remove' | 'removeRevision'>;
  deleteSchema(name: string): void;
  deleteSchemaRevision(reference: string): Schema;
  topicSubscriptions(topic: string): readonly string[];
  /** Stores the messages. They are not delivered until the result's `deliver` is called. */
  publish(topic: string, messages: readonly PubsubMessage[]): PublishResult;
  messageIds: MessageIds;
  createSubscription(config: Subscription): Subscription;
  /** Builds a subscription from saved state. Returns a function that adds it to the registry. */
  prepareSubscription(savedSubscription: SavedSubscription): Steps<() => void>;
  replaceSubscription(config: Subscription): Subscription;
  /** Undefined ends the pushes. */
  setTestPush(subscription: string, push: TestPush | undefined): void;
  policies: Policies;
  /**
   * Returns the object that a resource's IAM policy is attached to. Throws NOT_FOUND, or INVALID_ARGUMENT for a
   * malformed name.
   */
  resource(name: string): Readonly<{ collection: Collection; holder: object }>;
  /** Whether a topic, subscription, schema or snapshot has this name. */
  exists(name: string): boolean;
  topicNames(): Iterable<string>;
  subscriptionNames(): Iterable<string>;
  states(): Iterable<SubscriptionState>;
  /** The most recently finished deliveries. */
  recent: RecentDeliveries;
  /** Fails all open calls with the error, aborts pushes, stops all timers and removes every resource. */
  clear(error: Error): void;
}>;

/** A subscription's saved state: its unacknowledged messages, its retained acknowledged messages and its idle time. */
export type SavedSubscription = Readonly<{
  config: Subscription;
  unacked: readonly UnackedMessage[];
  acked: Set<StoredMessage>;
  idleMs: number;
}>;

/** The IDs of the published messages, and a function that delivers the messages to waiting consumers. */
export type PublishResult = Readonly<{ messageIds: readonly string[]; deliver(): void }>;
