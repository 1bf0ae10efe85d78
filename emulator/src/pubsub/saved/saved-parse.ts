/**
 * Parses and validates a saved Pub/Sub state before any of it takes effect (see saved.ts for the format). For invalid
 * data, throws a one-line error that gives the location.
 */
import type { Policy } from '../../iam/policy.ts';
import { readPolicy } from '../../iam/saved-policy.ts';
import {
  checkAtLocation,
  assertUnique,
  type LongList,
  invalidValueError,
  SavedError,
  writeDuration,
} from '../../json/saved-json.ts';
import { mapSteps, type Steps } from '../../collections/steps.ts';
import { largeMap } from '../../collections/large-map.ts';
import type { UnackedMessage } from '../delivery/backlog.ts';
import { assertLabels } from '../settings/labels.ts';
import { assertName, DELETED_TOPIC } from '../names.ts';
import { messageBytes } from '../publish-limits.ts';
import type { SavedSubscription } from '../registry-operations.ts';
import type { StoredMessage } from '../delivery/stored-messages.ts';
import { stateReader } from './saved-shape.ts';
import { assertSavedSchemaExists, parseSchema, type ParsedSchema } from '../schemas/saved-schemas.ts';
import { newSubscription } from '../settings/subscription-config.ts';
import { newTopic } from '../settings/topic-config.ts';
import {
  durationMs,
  timestampMs,
  type Duration,
  type Snapshot,
  type Subscription,
  type Topic,
} from '../wire.ts';

export type ParsedPubsub = Readonly<{
  topics: readonly Readonly<{ topic: Topic; retained: Set<StoredMessage> }>[];
  subscriptions: readonly SavedSubscription[];
  schemas: readonly ParsedSchema[];
  snapshots: readonly Readonly<{ snapshot: Snapshot; messages: Iterable<StoredMessage> }>[];
  policies: readonly Readonly<{ name: string; policy: Policy }>[];
  nextMessageId: string;
}>;

/** Stands in for a deleted topic, because subscription validation requires a valid topic name. */
const PLACEHOLDER_TOPIC = 'projects/p/topics/deleted';

/** `canSignTokens` is true if this server can sign push tokens. */
export function* parsePubsub(savedState: unknown, canSignTokens: boolean): Steps<ParsedPubsub> {
  const state = stateReader()(savedState, 'pubsub');
  for (const kind of ['topics', 'subscriptions', 'schemas', 'snapshots'] as const) {
    assertUnique<{ name: string }>(state[kind], `pubsub.${kind}`, '.name', ({ name }) => name);
  }
  const messages = largeMap<string, StoredMessage>();
  let nextId = BigInt(state.nextMessageId);
  yield* state.messages((message) => {
    const { messageId, publishTime } = message;
    messages.set(messageId, {
      message,
      publishTimeMs: timestampMs(publishTime),
      bytes: messageBytes(message),
    });
    if (BigInt(messageId) >= nextId) nextId = BigInt(messageId) + 1n;
  });

  const topicNames = new Set(state.topics.map(({ name }) => name));
  const findMessage = (messageId: string, location: string): StoredMessage => {
    const storedMessage = messages.get(messageId);
    if (storedMessage === undefined)
      throw invalidValueError(location, messageId, 'the ID of one of pubsub.messages');
    return storedMessage;
  };
  function* findMessages(ids: LongList<string>): Steps<Set<StoredMessage>> {
    const foundMessages = new Set<StoredMessage>();
    yield* ids((id, location) => foundMessages.add(findMessage(id, location)));
    return foundMessages;
  }
  const assertTopic = (topic: string, location: string): void => {
    if (topic === DELETED_TOPIC || topicNames.has(topic)) return;
    throw invalidValueError(`${location}.topic`, topic, `the name of one of pubsub.topics, ${DELETED_TOPIC}`);
  };

  const schemas = state.schemas.map((schema, index) => parseSchema(schema, `pubsub.schemas[${index}]`));
  const revisions = new Map(schemas.map(({ name, revisions }) => [name, revisions]));
  const topics = yield* mapSteps(state.topics, function* ({ retained, ...topic }, index) {
    const location = `pubsub.topics[${index}]`;
    assertSavedSchemaExists(topic.schemaSettings, (name) => revisions.get(name), location);
    return {
      topic: checkAtLocation(location, () => newTopic(topic)),
      retained: yield* findMessages(retained),
    };
  });
  const subscriptions = yield* mapSteps(state.subscriptions, function* (subscription, index) {
    const { unacknowledged, acknowledged, idle, ...savedResource } = subscription;
    const location = `pubsub.subscriptions[${index}]`;
    // A detached subscription may name a topic that has since been deleted.
    if (!savedResource.detached) assertTopic(savedResource.topic, location);
    const config = parseSubscription(savedResource, location, canSignTokens);
    const unackedMessages: UnackedMessage[] = [];
    yield* unacknowledged(({ messageId, failures, countedFailures }, entryLocation) =>
      unackedMessages.push({
        stored: findMessage(messageId, `${entryLocation}.messageId`),
        failures,
        countedFailures,
      }),
    );
    return {
      config,
      unacked: unackedMessages,
      acked: yield* findMessages(acknowledged),
      idleMs: parseIdleMs(idle, config, location),
    };
  });
  const snapshots = yield* mapSteps(state.snapshots, function* (savedResource, index) {
    const { name, topic, labels, expireTime } = savedResource;
    const snapshot = { name, topic, labels, expireTime };
    const location = `pubsub.snapshots[${index}]`;
    assertTopic(snapshot.topic, location);
    checkAtLocation(location, () => {
      assertName('snapshots', snapshot.name);
      assertLabels(snapshot.labels);
    });
    return { snapshot, messages: yield* findMessages(savedResource.messages) };
  });
  const policies = (['topics', 'subscriptions', 'schemas', 'snapshots'] as const).flatMap((kind) =>
    state[kind].flatMap(({ name, iamPolicy }, index) => {
      const policy = readPolicy(iamPolicy, `pubsub.${kind}[${index}]`);
      return policy === undefined ? [] : [{ name, policy }];
    }),
  );
  return {
    topics,
    subscriptions,
    schemas,
    snapshots,
    policies,
    nextMessageId: String(nextId),
  };
}

function parseSubscription(
  savedResource: Subscription,
  location: string,
  canSignTokens: boolean,
): Subscription {
  if (savedResource.pushConfig?.pubsubWrapper && savedResource.pushConfig.noWrapper) {
    throw new SavedError(
      `${location}.pushConfig has pubsubWrapper and noWrapper. Expected: only one of them.`,
    );
  }
  const { topic, detached } = savedResource;
  const validTopicName = topic === DELETED_TOPIC ? PLACEHOLDER_TOPIC : topic;
  const config = checkAtLocation(location, () =>
    newSubscription({ ...savedResource, topic: validTopicName, detached: false }, canSignTokens),
  );
  return { ...config, topic, detached };
}

function parseIdleMs(idle: Duration | null, { expirationPolicy }: Subscription, location: string): number {
  const idleMs = idle === null ? 0 : durationMs(idle);
  const ttl = expirationPolicy?.ttl;
  if (idleMs >= 0 && (!ttl || idleMs < durationMs(ttl))) return idleMs;
  throw invalidValueError(
    `${location}.idle`,
    idle && writeDuration(idle),
    'a duration below expirationPolicy.ttl',
  );
}
