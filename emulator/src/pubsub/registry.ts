/**
 * Holds all topics and subscriptions in memory. A published message is copied to each subscription that exists at that
 * moment, so a topic without subscriptions keeps no backlog. A subscription outlives its topic. An expired subscription
 * is deleted before any other operation on it.
 */
import { randomBytes } from 'node:crypto';
import { createPolicies, type Policies } from '../iam/policies.ts';
import type { Collection } from '../iam/roles.ts';
import type { Steps } from '../steps.ts';
import { ackIds } from './ack-ids.ts';
import type { Unacked } from './backlog.ts';
import { dropHeld, holdSubscription, setPush, type Held, type HeldPorts } from './held-subscription.ts';
import { messageIds, type MessageIds } from './message-ids.ts';
import { alreadyExists, DELETED_TOPIC, refuseMissing, resourceNotFound } from './names.ts';
import { recent as recentDeliveries, type Recent } from './recent.ts';
import { createSchemas, type Schema, type Schemas } from './schemas/schemas.ts';
import { DELETED_REVISION, DELETED_SCHEMA } from './schemas/topic-schema.ts';
import { createSnapshots, type Snapshots } from './snapshots.ts';
import { retained, store, type Retained, type Stored } from './stored.ts';
import { endCalls, isDetached, notPullable, type SubscriptionState } from './subscription-state.ts';
import {
  durationMs,
  type Duration,
  type PubsubMessage,
  type SchemaSettings,
  type Subscription,
  type Topic,
} from './wire.ts';

export type Registry = Readonly<{
  /** Whether pushes can carry OIDC tokens. */
  signs: boolean;
  /** `retained` holds the messages that the topic starts with, for example from a saved state. */
  createTopic(topic: Topic, retained?: Set<Stored>): Topic;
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
  retained(topic: string): readonly Stored[];
  snapshots: Snapshots;
  /** Delete schemas and revisions with the two methods below, which also update the affected topics. */
  schemas: Omit<Schemas, 'remove' | 'removeRevision'>;
  deleteSchema(name: string): void;
  deleteSchemaRevision(reference: string): Schema;
  topicSubscriptions(topic: string): readonly string[];
  /** Stores the messages. They are not delivered until the result's `deliver` is called. */
  publish(topic: string, messages: readonly PubsubMessage[]): Published;
  messageIds: MessageIds;
  createSubscription(config: Subscription): Subscription;
  /** Builds a subscription from saved state. Returns a function that adds it to the registry. */
  prepareSubscription(saved: SavedSubscription): Steps<() => void>;
  replaceSubscription(config: Subscription): Subscription;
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
  recent: Recent;
  /** Fails all open calls with the error, aborts pushes, stops all timers and removes every resource. */
  clear(error: Error): void;
}>;

/** A subscription's saved state: its unacknowledged messages, its retained acknowledged messages and its idle time. */
export type SavedSubscription = Readonly<{
  config: Subscription;
  unacked: readonly Unacked[];
  acked: Set<Stored>;
  idleMs: number;
}>;

/** The IDs of the published messages, and a function that delivers the messages to waiting consumers. */
type Published = Readonly<{ messageIds: readonly string[]; deliver(): void }>;

type TopicState = { topic: Topic; readonly subscriptions: Set<Held>; readonly log: Retained };

type Settings = Pick<HeldPorts, 'clock'> &
  Partial<Pick<HeldPorts, 'log' | 'identity' | 'faults' | 'remoteTargets' | 'pushBackoff'>>;

export function createRegistry({
  clock,
  log = () => {},
  identity,
  faults,
  remoteTargets = false,
  pushBackoff = false,
}: Settings): Registry {
  const topics = new Map<string, TopicState>();
  const snapshots = createSnapshots(clock.now);
  const schemas = createSchemas(clock.now);
  const subscriptions = new Map<string, Held>();
  const ids = messageIds(clock);
  const recent = recentDeliveries();
  const run = randomBytes(4).toString('hex');
  let serial = 0;

  const topicState = (name: string): TopicState => topics.get(name) ?? refuseMissing('topics', name);
  const remove = (state: Held): void => {
    const { name, topic } = state.current;
    topics.get(topic)?.subscriptions.delete(state);
    subscriptions.delete(name);
    dropHeld(state, resourceNotFound(name));
  };
  const lives = (state: Held): boolean => {
    // A subscription that was already removed cannot expire again.
    if (!state.expiration.isOver() || subscriptions.get(state.current.name) !== state) return true;
    remove(state);
    log(`${state.current.name} has expired: it was not used for the time of its expiration policy`);
    return false;
  };
  function* living(): Iterable<Held> {
    for (const state of subscriptions.values()) if (lives(state)) yield state;
  }
  const find = (name: string): Held | undefined => {
    const state = subscriptions.get(name);
    return state !== undefined && lives(state) ? state : undefined;
  };
  const held = (name: string): Held => find(name) ?? refuseMissing('subscriptions', name);
  const topicRetention = (name: string): Duration | null =>
    topics.get(name)?.topic.messageRetentionDuration ?? null;
  const topicRetentionMs = (name: string): number => {
    const duration = topicRetention(name);
    return duration === null ? 0 : durationMs(duration);
  };
  const publish = (name: string, messages: readonly PubsubMessage[]): Published => {
    const { subscriptions: targets, log } = topicState(name);
    const stored = store(messages, clock.now(), ids.next);
    for (const one of stored) log.add(one);
    snapshots.published(name, stored);
    const living = [...targets].filter(lives);
    for (const { delivery, matches } of living) {
      for (const one of stored) {
        // A message that does not match the filter counts as acknowledged and never enters the backlog.
        if (matches(one.message.attributes)) delivery.enqueue(one);
      }
    }
    return {
      messageIds: stored.map(({ message }) => message.messageId),
      deliver: () => {
        for (const { delivery } of living) delivery.admit();
      },
    };
  };
  const ports: HeldPorts = {
    clock,
    log,
    identity,
    faults,
    remoteTargets,
    pushBackoff,
    topics,
    publish,
    topicRetentionMs,
    lives,
    recent,
  };
  const hold = (config: Subscription): Held => holdSubscription(ports, config, ackIds(run, serial++));

  return {
    signs: identity !== undefined,
    createTopic(topic, retainedBefore = new Set()) {
      if (topics.has(topic.name)) throw alreadyExists(topic.name);
      const log = retained(clock.now, () => topicRetentionMs(topic.name));
      topics.set(topic.name, { topic, subscriptions: new Set(), log });
      log.replace(retainedBefore);
      return topic;
    },
    topic: (name) => topicState(name).topic,
    replaceTopic(topic) {
      topicState(topic.name).topic = topic;
      return topic;
    },
    deleteTopic(name) {
      for (const state of topicState(name).subscriptions) {
        state.current = { ...state.current, topic: DELETED_TOPIC };
      }
      topics.delete(name);
      snapshots.topicDeleted(name);
    },
    subscription: held,
    find,
    deleteSubscription: (name) => remove(held(name)),
    detachSubscription(name) {
      const state = held(name);
      topics.get(state.current.topic)?.subscriptions.delete(state);
      state.current = { ...state.current, detached: true, retainAckedMessages: false };
      endCalls(state, isDetached());
      state.push?.abort();
      state.push = undefined;
      state.delivery.restart([], []);
    },
    topicRetention,
    retained: (name) => topics.get(name)?.log.all() ?? [],
    snapshots,
    schemas,
    deleteSchema(name) {
      schemas.remove(name);
      for (const state of topics.values()) {
        const { schemaSettings } = state.topic;
        if (schemaSettings?.schema !== name) continue;
        state.topic = { ...state.topic, schemaSettings: { ...schemaSettings, schema: DELETED_SCHEMA } };
      }
    },
    deleteSchemaRevision(reference) {
      const gone = schemas.removeRevision(reference);
      const left = (id: string): string => (id === gone.revisionId ? DELETED_REVISION : id);
      for (const state of topics.values()) {
        const settings = state.topic.schemaSettings;
        if (settings?.schema !== gone.name) continue;
        const [firstRevisionId, lastRevisionId] = [settings.firstRevisionId, settings.lastRevisionId].map(
          left,
        );
        const schemaSettings = { ...settings, firstRevisionId, lastRevisionId } as SchemaSettings;
        state.topic = { ...state.topic, schemaSettings };
      }
      return gone;
    },
    messageIds: ids,
    topicSubscriptions: (name) =>
      [...topicState(name).subscriptions].filter(lives).map(({ current }) => current.name),
    publish,
    createSubscription(config) {
      const target = topicState(config.topic);
      if (find(config.name) !== undefined) throw alreadyExists(config.name);
      const state = hold(config);
      subscriptions.set(config.name, state);
      target.subscriptions.add(state);
      setPush(ports, state);
      return config;
    },
    *prepareSubscription({ config, unacked, acked, idleMs }) {
      const state = hold(config);
      yield* state.delivery.restore(unacked, acked);
      return () => {
        state.expiration.restore(idleMs);
        subscriptions.set(config.name, state);
        // A detached subscription still names its topic, but the topic no longer lists it.
        if (!config.detached) topics.get(config.topic)?.subscriptions.add(state);
        setPush(ports, state);
      };
    },
    replaceSubscription(config) {
      const state = held(config.name);
      const pushChanged = state.current.pushConfig !== config.pushConfig;
      // Record the activity under the old policy, because a shorter new ttl might make the subscription expire at once.
      state.expiration.used();
      state.current = config;
      if (config.pushConfig !== null) endCalls(state, notPullable());
      if (pushChanged) setPush(ports, state);
      return config;
    },
    policies: createPolicies(clock.now),
    resource(name) {
      switch (name.split('/')[2]) {
        case 'subscriptions':
          return { collection: 'subscriptions', holder: held(name) };
        case 'snapshots':
          return { collection: 'snapshots', holder: snapshots.holder(name) };
        case 'schemas':
          return { collection: 'schemas', holder: schemas.holder(name) };
        case undefined:
        default:
          return { collection: 'topics', holder: topicState(name) };
      }
    },
    exists: (name) =>
      topics.has(name) ||
      find(name) !== undefined ||
      schemas.find(name) !== undefined ||
      snapshots.list().some((snapshot) => snapshot.name === name),
    topicNames: () => topics.keys(),
    subscriptionNames: () => [...living()].map(({ current }) => current.name),
    states: living,
    recent,
    clear(error) {
      for (const state of subscriptions.values()) dropHeld(state, error);
      subscriptions.clear();
      topics.clear();
      snapshots.clear();
      schemas.clear();
      recent.clear();
    },
  };
}
