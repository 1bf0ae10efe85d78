/**
 * Saves and restores the state of the Pub/Sub server as plain JSON data. Resources use Google's JSON format. Empty,
 * zero and false fields may be omitted, and `{}` is an empty server.
 *
 *     topics[]          Topic, plus `retained`: the IDs of the messages that the topic retains
 *     subscriptions[]   Subscription, plus:
 *       unacknowledged[]  { messageId, failures, countedFailures } in backlog order. Failures are nacks and expired
 *                         deadlines. Counted failures are those that happened under a dead-letter policy
 *       idle              the idle time as a duration, only if the subscription can expire. The time between saving
 *                         and loading does not count, so a subscription does not expire while it is stored in a file
 *       acknowledged      the IDs of the acknowledged messages that the subscription retains
 *     schemas[]         { name, revisions }: each revision is a Schema without its name, oldest first
 *     snapshots[]       Snapshot, plus `messages`: message IDs
 *     messages[]        PubsubMessage with base64 data and an RFC 3339 publish time. Unreferenced messages are dropped
 *     nextMessageId     no lower message ID is issued again
 *
 * Topics, subscriptions, schemas and snapshots may have an `iamPolicy`, which is a google.iam.v1.Policy. A deleted
 * topic is named `_deleted-topic_`, as in the service. Publish limits do not apply to saved messages, because a dead
 * letter is larger than the published message.
 *
 * Leases and backoffs are not saved. An outstanding message returns to its position in the backlog, and its ack ID
 * becomes stale. That delivery does not count as a failure, so a restart never moves a message closer to a dead-letter
 * topic.
 */
import { status } from '@grpc/grpc-js';
import { toJson } from '../../edge/proto-json.ts';
import { pubsubType } from '../../edge/protos.ts';
import { StatusError } from '../../edge/status.ts';
import {
  mapLazily,
  omitEmptyFields,
  writeDuration,
  formatEpochMs,
  writeTimestamp,
} from '../../json/saved-json.ts';
import { savePolicy } from '../../iam/saved-policy.ts';
import { mapSteps, type Steps } from '../../collections/steps.ts';
import { largeMap } from '../../collections/large-map.ts';
import type { Entry } from '../delivery/backlog.ts';
import type { Registry } from '../registry-operations.ts';
import { type ParsedPubsub, parsePubsub } from './saved-parse.ts';
import type { StoredMessage } from '../delivery/stored-messages.ts';
import { milliseconds, timestampMs } from '../wire.ts';

export function capturePubsub(registry: Registry): object {
  const referencedMessageLists: (readonly StoredMessage[])[] = [];
  const collectMessageIds = (storedMessages: readonly StoredMessage[]): Iterable<unknown> => {
    referencedMessageLists.push(storedMessages);
    return mapLazily(storedMessages, ({ message }) => message.messageId);
  };
  const policyOf = (name: string): object | undefined =>
    savePolicy(registry.policies.find(registry.resource(name).holder));
  const topics = [...registry.topicNames()].map((name) => ({
    ...saveSettings('Topic', registry.topic(name)),
    ...omitEmptyFields({ retained: collectMessageIds(registry.retained(name)), iamPolicy: policyOf(name) }),
  }));
  const subscriptions = [...registry.states()].map(({ config, delivery, expiration }) => {
    const unackedEntries = delivery.unacked();
    referencedMessageLists.push(unackedEntries);
    return {
      ...saveSettings('Subscription', config()),
      ...omitEmptyFields({
        unacknowledged: saveUnacked(unackedEntries),
        acknowledged: collectMessageIds(delivery.acked()),
      }),
      ...omitEmptyFields({ idle: formatIdleTime(expiration.idleMs()), iamPolicy: policyOf(config().name) }),
    };
  });
  const schemas = [...registry.schemas.names()].map((name) => ({
    name,
    ...omitEmptyFields({ iamPolicy: policyOf(name) }),
    revisions: registry.schemas.revisions(name).map(({ schema }) => {
      const { revisionId, type, definition, revisionCreateTime } = schema;
      return { revisionId, type, definition, revisionCreateTime: writeTimestamp(revisionCreateTime) };
    }),
  }));
  const snapshots = registry.snapshots.list().map(({ name, topic, labels, expireTime }) =>
    omitEmptyFields({
      name,
      topic,
      labels: nullIfEmpty(labels),
      expireTime: formatEpochMs(timestampMs(expireTime)),
      // Copy the list, because a later publish appends to it.
      messages: collectMessageIds([...registry.snapshots.messages(name)]),
      iamPolicy: policyOf(name),
    }),
  );
  return {
    topics,
    subscriptions,
    schemas,
    snapshots,
    messages: saveMessages(referencedMessageLists),
    nextMessageId: registry.messageIds.upcoming(),
  };
}

/**
 * Parses a saved state and returns a function that replaces the server's state with it. Throws a one-line error for
 * invalid data.
 *
 * The replacement acts like a restart. Open calls fail with UNAVAILABLE, pushes in flight are dropped without being
 * settled, and the loaded push subscriptions start pushing.
 */
export function* preparePubsub(registry: Registry, savedState: unknown): Steps<() => void> {
  const parsedState = yield* parsePubsub(savedState, registry.signs);
  const subscriptions = yield* mapSteps(parsedState.subscriptions, registry.prepareSubscription);
  return () => replacePubsub(registry, parsedState, subscriptions);
}

function replacePubsub(
  registry: Registry,
  { topics, schemas, snapshots, policies, nextMessageId }: ParsedPubsub,
  subscriptions: readonly (() => void)[],
): void {
  registry.clear(new StatusError(status.UNAVAILABLE, 'The server begins anew with another state.'));
  registry.messageIds.startAt(nextMessageId);
  for (const { name, revisions } of schemas) registry.schemas.restore(name, revisions);
  for (const { topic, retained } of topics) registry.createTopic(topic, retained);
  for (const { snapshot, messages } of snapshots) registry.snapshots.restore(snapshot, messages);
  for (const addSubscription of subscriptions) addSubscription();
  for (const { name, policy } of policies) {
    // A snapshot may have expired since the state was saved.
    if (registry.exists(name)) registry.policies.restore(registry.resource(name).holder, policy);
  }
}

/** Omits the `state` field, because it is derived from the settings. */
const saveSettings = (type: 'Topic' | 'Subscription', resource: object): object =>
  toJson(pubsubType(type), { ...resource, state: null });

function saveUnacked(entries: readonly Entry[]): Iterable<unknown> {
  // Copy the failure counts now, because they may change while the list is being written.
  const failureCounts = new Map<Entry, object>();
  for (const entry of entries) {
    const { failures, countedFailures } = entry;
    if (failures + countedFailures > 0)
      failureCounts.set(entry, omitEmptyFields({ failures, countedFailures }));
  }
  return mapLazily(entries, (entry) => ({ messageId: entry.message.messageId, ...failureCounts.get(entry) }));
}

/** Yields each message once, even if several lists contain it. */
function* saveMessages(
  referencedMessageLists: readonly (readonly StoredMessage[])[],
): Generator<object | undefined> {
  const seenIds = largeMap<string, true>();
  for (const storedMessage of referencedMessageLists.values().flatMap((list) => list)) {
    yield seenIds.set(storedMessage.message.messageId, true) ? saveMessage(storedMessage) : undefined;
  }
}

function saveMessage({ message, publishTimeMs }: StoredMessage): object {
  const { messageId, data, attributes, orderingKey } = message;
  return omitEmptyFields({
    messageId,
    publishTime: formatEpochMs(publishTimeMs),
    data: data.toString('base64'),
    attributes: nullIfEmpty(attributes),
    orderingKey,
  });
}

const formatIdleTime = (ms: number | undefined): string | null =>
  ms ? writeDuration(milliseconds(ms)) : null;

const nullIfEmpty = (map: Readonly<Record<string, string>>): object | null =>
  Object.keys(map).length > 0 ? map : null;
