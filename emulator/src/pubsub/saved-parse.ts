/**
 * Parses and validates a saved Pub/Sub state before any of it takes effect (see saved.ts for the format). For invalid
 * data, throws a one-line error that gives the location.
 */
import type { Policy } from '../iam/policy.ts';
import { readPolicy } from '../iam/saved-policy.ts';
import { accepted, assertUnique, type LongList, refused, SavedError, writeDuration } from '../saved-json.ts';
import { mapSteps, type Steps } from '../steps.ts';
import { largeMap } from '../large-map.ts';
import type { Unacked } from './backlog.ts';
import { assertLabels } from './labels.ts';
import { assertName, DELETED_TOPIC } from './names.ts';
import { messageBytes } from './publish-limits.ts';
import type { SavedSubscription } from './registry.ts';
import type { Stored } from './stored.ts';
import { stateReader } from './saved-shape.ts';
import { assertKnown, parseSchema, type ParsedSchema } from './schemas/saved-schemas.ts';
import { newSubscription } from './subscription-config.ts';
import { newTopic } from './topic-config.ts';
import {
  durationMs,
  timestampMs,
  type Duration,
  type Snapshot,
  type Subscription,
  type Topic,
} from './wire.ts';

export type ParsedPubsub = Readonly<{
  topics: readonly Readonly<{ topic: Topic; retained: Set<Stored> }>[];
  subscriptions: readonly SavedSubscription[];
  schemas: readonly ParsedSchema[];
  snapshots: readonly Readonly<{ snapshot: Snapshot; messages: Iterable<Stored> }>[];
  policies: readonly Readonly<{ name: string; policy: Policy }>[];
  nextMessageId: string;
}>;

/** Stands in for a deleted topic, because subscription validation requires a valid topic name. */
const SOME_TOPIC = 'projects/p/topics/deleted';

/** `signs` is true if this server can sign push tokens. */
export function* parsePubsub(saved: unknown, signs: boolean): Steps<ParsedPubsub> {
  const state = stateReader()(saved, 'pubsub');
  for (const kind of ['topics', 'subscriptions', 'schemas', 'snapshots'] as const) {
    assertUnique<{ name: string }>(state[kind], `pubsub.${kind}`, '.name', ({ name }) => name);
  }
  const messages = largeMap<string, Stored>();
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
  const find = (messageId: string, place: string): Stored => {
    const stored = messages.get(messageId);
    if (stored === undefined) throw refused(place, messageId, 'the ID of one of pubsub.messages');
    return stored;
  };
  function* findAll(ids: LongList<string>): Steps<Set<Stored>> {
    const found = new Set<Stored>();
    yield* ids((id, place) => found.add(find(id, place)));
    return found;
  }
  const assertTopic = (topic: string, place: string): void => {
    if (topic === DELETED_TOPIC || topicNames.has(topic)) return;
    throw refused(`${place}.topic`, topic, `the name of one of pubsub.topics, ${DELETED_TOPIC}`);
  };

  const schemas = state.schemas.map((schema, index) => parseSchema(schema, `pubsub.schemas[${index}]`));
  const revisions = new Map(schemas.map(({ name, revisions }) => [name, revisions]));
  const topics = yield* mapSteps(state.topics, function* ({ retained, ...topic }, index) {
    const place = `pubsub.topics[${index}]`;
    assertKnown(topic.schemaSettings, (name) => revisions.get(name), place);
    return {
      topic: accepted(place, () => newTopic(topic)),
      retained: yield* findAll(retained),
    };
  });
  const subscriptions = yield* mapSteps(state.subscriptions, function* (subscription, index) {
    const { unacknowledged, acknowledged, idle, ...given } = subscription;
    const place = `pubsub.subscriptions[${index}]`;
    // A detached subscription may name a topic that has since been deleted.
    if (!given.detached) assertTopic(given.topic, place);
    const config = subscriptionOf(given, place, signs);
    const unacked: Unacked[] = [];
    yield* unacknowledged(({ messageId, failures, countedFailures }, where) =>
      unacked.push({ stored: find(messageId, `${where}.messageId`), failures, countedFailures }),
    );
    return { config, unacked, acked: yield* findAll(acknowledged), idleMs: idleOf(idle, config, place) };
  });
  const snapshots = yield* mapSteps(state.snapshots, function* (given, index) {
    const { name, topic, labels, expireTime } = given;
    const snapshot = { name, topic, labels, expireTime };
    const place = `pubsub.snapshots[${index}]`;
    assertTopic(snapshot.topic, place);
    accepted(place, () => {
      assertName('snapshots', snapshot.name);
      assertLabels(snapshot.labels);
    });
    return { snapshot, messages: yield* findAll(given.messages) };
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

function subscriptionOf(given: Subscription, place: string, signs: boolean): Subscription {
  if (given.pushConfig?.pubsubWrapper && given.pushConfig.noWrapper) {
    throw new SavedError(`${place}.pushConfig has pubsubWrapper and noWrapper. Expected: only one of them.`);
  }
  const { topic, detached } = given;
  const legal = topic === DELETED_TOPIC ? SOME_TOPIC : topic;
  const config = accepted(place, () => newSubscription({ ...given, topic: legal, detached: false }, signs));
  return { ...config, topic, detached };
}

function idleOf(idle: Duration | null, { expirationPolicy }: Subscription, place: string): number {
  const idleMs = idle === null ? 0 : durationMs(idle);
  const ttl = expirationPolicy?.ttl;
  if (idleMs >= 0 && (!ttl || idleMs < durationMs(ttl))) return idleMs;
  throw refused(`${place}.idle`, idle && writeDuration(idle), 'a duration below expirationPolicy.ttl');
}
