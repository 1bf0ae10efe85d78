/**
 * Stores snapshots. A snapshot holds the messages that a subscription had not acknowledged at its creation, plus all
 * messages published to the topic since. It is deleted seven days after the publish time of its oldest message.
 */
import { status } from '@grpc/grpc-js';
import { StatusError } from '../edge/status.ts';
import { alreadyExists, DELETED_TOPIC, throwMissingResource } from './names.ts';
import type { StoredMessage } from './delivery/stored-messages.ts';
import { timestamp, timestampMs, type Snapshot } from './wire.ts';

/** A snapshot lives for at most seven days (see Snapshot.expire_time in google/pubsub/v1/pubsub.proto). */
const LIFETIME_MS = 7 * 86_400_000;
const MIN_LIFETIME_MS = 3_600_000;

export type Snapshots = Readonly<{
  /** Throws ALREADY_EXISTS, or FAILED_PRECONDITION if the snapshot would expire within an hour. */
  create(
    name: string,
    topic: string,
    labels: Snapshot['labels'],
    backlog: readonly StoredMessage[],
  ): Snapshot;
  /** `get` and the other lookups throw NOT_FOUND for a missing snapshot, and INVALID_ARGUMENT for a malformed name. */
  get(name: string): Snapshot;
  messages(name: string): readonly StoredMessage[];
  /** Returns the object that the snapshot's IAM policy is attached to. */
  holder(name: string): object;
  replace(snapshot: Snapshot): Snapshot;
  remove(name: string): void;
  list(): readonly Snapshot[];
  published(topic: string, storedMessages: readonly StoredMessage[]): void;
  topicDeleted(topic: string): void;
  /** Adds a snapshot from saved state. */
  restore(snapshot: Snapshot, messages: Iterable<StoredMessage>): void;
  clear(): void;
}>;

export function createSnapshots(now: () => number): Snapshots {
  const snapshotsByName = new Map<
    string,
    { snapshot: Snapshot; readonly endMs: number; readonly messages: StoredMessage[] }
  >();
  const unexpiredSnapshots = () => {
    for (const [name, { endMs }] of snapshotsByName) if (endMs <= now()) snapshotsByName.delete(name);
    return snapshotsByName;
  };
  const getSnapshotEntry = (name: string) =>
    unexpiredSnapshots().get(name) ?? throwMissingResource('snapshots', name);
  return {
    create(name, topic, labels, backlog) {
      if (unexpiredSnapshots().has(name)) throw alreadyExists(name);
      const oldestPublishTimeMs = backlog.reduce(
        (min, { publishTimeMs }) => Math.min(min, publishTimeMs),
        now(),
      );
      const endMs = oldestPublishTimeMs + LIFETIME_MS;
      if (endMs - now() < MIN_LIFETIME_MS) {
        throw new StatusError(
          status.FAILED_PRECONDITION,
          'The snapshot would expire in less than 1 hour: the oldest unacknowledged message is too old.',
        );
      }
      const snapshot = { name, topic, labels, expireTime: timestamp(endMs) };
      snapshotsByName.set(name, { snapshot, endMs, messages: [...backlog] });
      return snapshot;
    },
    get: (name) => getSnapshotEntry(name).snapshot,
    messages: (name) => getSnapshotEntry(name).messages,
    holder: getSnapshotEntry,
    replace(snapshot) {
      getSnapshotEntry(snapshot.name).snapshot = snapshot;
      return snapshot;
    },
    remove(name) {
      getSnapshotEntry(name);
      snapshotsByName.delete(name);
    },
    list: () => [...unexpiredSnapshots().values()].map(({ snapshot }) => snapshot),
    published(topic, storedMessages) {
      if (snapshotsByName.size === 0) return;
      for (const { snapshot, messages } of unexpiredSnapshots().values()) {
        if (snapshot.topic === topic) messages.push(...storedMessages);
      }
    },
    topicDeleted(topic) {
      for (const entry of snapshotsByName.values()) {
        if (entry.snapshot.topic === topic) entry.snapshot = { ...entry.snapshot, topic: DELETED_TOPIC };
      }
    },
    restore(snapshot, messages) {
      snapshotsByName.set(snapshot.name, {
        snapshot,
        endMs: timestampMs(snapshot.expireTime),
        messages: [...messages],
      });
    },
    clear: () => snapshotsByName.clear(),
  };
}
