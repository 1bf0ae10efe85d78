/**
 * The state of the Pub/Sub server as plain JSON data, and how it is put in place. Resources have Google's JSON form; what
 * is empty, zero or false may be left out, and `{}` is a server that holds nothing.
 *
 *     topics[]          Topic, and `retained`: IDs of the messages that the topic retains
 *     subscriptions[]   Subscription, and
 *       unacknowledged[]  { messageId, failures, countedFailures } in the order in which they wait. Failures are nacks and
 *                         expired deadlines; those that count are the ones under a dead-letter policy
 *       idle              for how long it had not been used, as a duration; only where it can expire. The time between
 *                         saving and loading does not count, so that a state that is kept in a file does not wear out
 *       acknowledged      IDs of the acknowledged messages that it retains
 *     schemas[]         { name, revisions }: each a Schema without its name, the oldest first
 *     snapshots[]       Snapshot, and `messages`: IDs
 *     … each of these but messages may have `iamPolicy`, a google.iam.v1.Policy
 *     messages[]        PubsubMessage: data in base64, publish time as RFC 3339. One that nothing names is not kept
 *     nextMessageId     no message ID below it comes again
 *
 * A topic that was deleted is `_deleted-topic_`, as in the service. Limits of publish requests do not hold for messages
 * here: a dead letter is larger than what was published.
 *
 * Leases and backoffs are not kept. What was delivered and not settled waits again, in its place in the order, and that
 * delivery does not count as failed: it was neither nacked nor did its deadline pass, so that no restart takes a message
 * nearer to a dead-letter topic. Ack IDs of before are stale.
 */
import { status } from '@grpc/grpc-js';
import { toJson } from '../edge/proto-json.ts';
import { pubsubType } from '../edge/protos.ts';
import { StatusError } from '../edge/status.ts';
import { lazily, meaningful, writeDuration, writeMs, writeTimestamp } from '../saved-json.ts';
import { savePolicy } from '../iam/saved-policy.ts';
import { mapSteps, type Steps } from '../steps.ts';
import { largeMap } from '../large-map.ts';
import type { Entry } from './backlog.ts';
import type { Registry } from './registry.ts';
import { type ParsedPubsub, parsePubsub } from './saved-parse.ts';
import type { Stored } from './stored.ts';
import { milliseconds, timestampMs } from './wire.ts';

export function capturePubsub(registry: Registry): object {
  const lists: (readonly Stored[])[] = [];
  const idsOf = (all: readonly Stored[]): Iterable<unknown> => {
    lists.push(all);
    return lazily(all, ({ message }) => message.messageId);
  };
  const policyOf = (name: string): object | undefined =>
    savePolicy(registry.policies.find(registry.resource(name).holder));
  const topics = [...registry.topicNames()].map((name) => ({
    ...saveSettings('Topic', registry.topic(name)),
    ...meaningful({ retained: idsOf(registry.retained(name)), iamPolicy: policyOf(name) }),
  }));
  const subscriptions = [...registry.states()].map(({ config, delivery, expiration }) => {
    const unacked = delivery.unacked();
    lists.push(unacked);
    return {
      ...saveSettings('Subscription', config()),
      ...meaningful({ unacknowledged: saveWaiting(unacked), acknowledged: idsOf(delivery.acked()) }),
      ...meaningful({ idle: idle(expiration.idleMs()), iamPolicy: policyOf(config().name) }),
    };
  });
  const schemas = [...registry.schemas.names()].map((name) => ({
    name,
    ...meaningful({ iamPolicy: policyOf(name) }),
    revisions: registry.schemas.revisions(name).map(({ schema }) => {
      const { revisionId, type, definition, revisionCreateTime } = schema;
      return { revisionId, type, definition, revisionCreateTime: writeTimestamp(revisionCreateTime) };
    }),
  }));
  const snapshots = registry.snapshots.list().map(({ name, topic, labels, expireTime }) =>
    meaningful({
      name,
      topic,
      labels: filled(labels),
      expireTime: writeMs(timestampMs(expireTime)),
      // Copied, because a publish adds to them.
      messages: idsOf([...registry.snapshots.messages(name)]),
      iamPolicy: policyOf(name),
    }),
  );
  return {
    topics,
    subscriptions,
    schemas,
    snapshots,
    messages: saveMessages(lists),
    nextMessageId: registry.messageIds.upcoming(),
  };
}

/**
 * Reads what was saved; throws an error of one line. What it gives replaces all that the server holds: open calls end with
 * UNAVAILABLE, as at a restart, and pushes in flight settle nothing; those of loaded push subscriptions begin.
 */
export function* preparePubsub(registry: Registry, saved: unknown): Steps<() => void> {
  const parsed = yield* parsePubsub(saved, registry.signs);
  const subscriptions = yield* mapSteps(parsed.subscriptions, registry.prepareSubscription);
  return () => replacePubsub(registry, parsed, subscriptions);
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
  for (const add of subscriptions) add();
  for (const { name, policy } of policies) {
    // A snapshot may have expired since.
    if (registry.exists(name)) registry.policies.restore(registry.resource(name).holder, policy);
  }
}

/** Without the state, which follows from them. */
const saveSettings = (type: 'Topic' | 'Subscription', resource: object): object =>
  toJson(pubsubType(type), { ...resource, state: null });

function saveWaiting(entries: readonly Entry[]): Iterable<unknown> {
  // Copied now, because they change.
  const failed = new Map<Entry, object>();
  for (const entry of entries) {
    const { failures, countedFailures } = entry;
    if (failures + countedFailures > 0) failed.set(entry, meaningful({ failures, countedFailures }));
  }
  return lazily(entries, (entry) => ({ messageId: entry.message.messageId, ...failed.get(entry) }));
}

/** Each message once, however many lists hold it. */
function* saveMessages(lists: readonly (readonly Stored[])[]): Generator<object | undefined> {
  const seen = largeMap<string, true>();
  for (const stored of lists.values().flatMap((list) => list)) {
    yield seen.set(stored.message.messageId, true) ? saveMessage(stored) : undefined;
  }
}

function saveMessage({ message, publishTimeMs }: Stored): object {
  const { messageId, data, attributes, orderingKey } = message;
  return meaningful({
    messageId,
    publishTime: writeMs(publishTimeMs),
    data: data.toString('base64'),
    attributes: filled(attributes),
    orderingKey,
  });
}

const idle = (ms: number | undefined): string | null => (ms ? writeDuration(milliseconds(ms)) : null);

const filled = (map: Readonly<Record<string, string>>): object | null =>
  Object.keys(map).length > 0 ? map : null;
