/**
 * Delivers the messages of one subscription to its consumers. A delivered message is leased until it is acknowledged.
 * It returns to the backlog if it is nacked or its ack deadline passes.
 *
 * Every delivery has its own ack ID. A returned message waits for its backoff. If its attempts are used up, it goes to
 * the dead-letter topic, or stays if that topic does not exist. Finished messages are discarded unless the subscription
 * retains them for a seek.
 */
import type { Clock } from '../../time/clock.ts';
import { forEach } from '../../collections/steps.ts';
import { largeMap } from '../../collections/large-map.ts';
import { createRecentAcks } from './ack-ids.ts';
import { backoffMs } from './backoff.ts';
import type { Backlog, Entry, RedeliveryTime } from './backlog.ts';
import { createAlarm, createDeadlines, type Deadlines } from './deadlines.ts';
import type { BacklogFactory } from './fault-injecting-backlog.ts';
import type { Consumer, Lease, LeaseEnd } from './lease.ts';
import { describeEntry, type Waiting } from './waiting-message.ts';
import type { Ended } from './recent-deliveries.ts';
import { createLeaseGrace } from './lease-grace.ts';
import { createRetainedMessages, type StoredMessage } from './stored-messages.ts';
import type { Subscription } from '../wire.ts';
import type { Delivery } from './delivery-operations.ts';

/**
 * The minimum delay before a nacked message is redelivered, as in Google's emulator. Without it, a subscriber that
 * nacks while closing would get the message again on the stream that it is closing.
 */
const NACK_DELAY_MS = 50;

export function createDelivery(
  clock: Clock,
  config: () => Subscription,
  newBacklog: BacklogFactory,
  nextAckId: () => string,
  /** Publishes to the dead-letter topic. Returns false if that topic does not exist. */
  publishDeadLetter: (entry: Entry) => boolean,
  retentionMs: () => number,
  /** Called when a message is acknowledged or dead-lettered, with the kind of consumer that had it last. */
  onEnded: (entry: Entry, endReason: Ended['how'], consumerKind: Consumer['kind']) => void = () => undefined,
): Delivery {
  const leases = new Map<string, Lease>();
  const leaseByEntry = new Map<Entry, Lease>();
  const recentAcks = createRecentAcks();
  const consumers: Consumer[] = [];
  const unackedEntries = largeMap<Entry, Entry>();
  /**
   * No message in the backlog was published before this time. While this time is within the retention period, `unacked`
   * can skip checking the age of each message.
   */
  let oldestPublishMs = Number.POSITIVE_INFINITY;
  let pendingMessages: StoredMessage[] = [];
  const ackedMessages = createRetainedMessages(clock.now, () =>
    config().retainAckedMessages ? retentionMs() : 0,
  );
  const realClock = clock.moves?.real ?? clock;
  let deadlines: Deadlines;
  /**
   * The timers that delay redelivery after a nack. They use real time, because the delay gives a client time to close
   * its stream.
   */
  let nackDelays: Deadlines;
  let backlog: Backlog;
  const resetBacklog = (): void => {
    deadlines = createDeadlines(clock, () => dispatch());
    nackDelays = createDeadlines(realClock, () => dispatch());
    backlog = newBacklog(deadlines);
  };
  resetBacklog();
  const leaseGrace = createLeaseGrace(clock, {
    isHeld: (activeLease) => leases.get(activeLease.ackId) === activeLease,
    extend: (activeLease) =>
      deadlines.set(activeLease.deadline, clock.now() + activeLease.consumer.ackDeadlineSeconds() * 1000),
    expire: (activeLease, countsAsAttempt) => failLease(activeLease, countsAsAttempt),
    afterWait: () => dispatch(),
  });
  let consumerIndex = 0;
  let isDispatching = false;
  let needsAnotherPass = false;
  const isStale = ({ publishTimeMs }: StoredMessage): boolean => clock.now() - publishTimeMs > retentionMs();
  const dropIfStale = (entry: Entry): boolean => isStale(entry) && unackedEntries.delete(entry);
  const addToBacklog = (storedMessage: StoredMessage): Entry => {
    const entry = backlog.add(storedMessage);
    unackedEntries.set(entry, entry);
    oldestPublishMs = Math.min(oldestPublishMs, entry.publishTimeMs);
    return entry;
  };
  const admitPending = (): void => {
    for (const stored of pendingMessages.splice(0)) addToBacklog(stored);
  };
  const finishMessage = (entry: Entry): void => {
    unackedEntries.delete(entry);
    const { message, publishTimeMs, bytes } = entry;
    if (!entry.isCopy) ackedMessages.add({ message, publishTimeMs, bytes });
    backlog.done(entry);
  };
  const createLease = (entry: Entry, consumer: Consumer): Lease => {
    const deadline = createAlarm(() => leaseGrace.due(newLease));
    const { since, givenIn } = leaseGrace.given();
    const newLease: Lease = {
      since,
      givenIn,
      ackId: nextAckId(),
      entry,
      consumer,
      deliveryAttempt: config().deadLetterPolicy === null ? 0 : entry.countedFailures + 1,
      deadline,
    };
    leases.set(newLease.ackId, newLease);
    leaseByEntry.set(entry, newLease);
    deadlines.set(deadline, clock.now() + consumer.ackDeadlineSeconds() * 1000);
    return newLease;
  };
  const releaseLease = (activeLease: Lease, end: LeaseEnd): void => {
    deadlines.remove(activeLease.deadline);
    leaseGrace.over(activeLease);
    leases.delete(activeLease.ackId);
    leaseByEntry.delete(activeLease.entry);
    activeLease.consumer.released(activeLease, end);
  };
  const putBack = (entry: Entry, redeliveryTime?: RedeliveryTime): void => {
    for (const laterEntry of backlog.putBack(entry, redeliveryTime)) {
      const revokedLease = leaseByEntry.get(laterEntry);
      if (revokedLease !== undefined) releaseLease(revokedLease, 'revoked');
    }
  };
  const redeliveryTimeAfter = (failures: number, extraMs = 0): RedeliveryTime | undefined => {
    const delayMs = backoffMs(config(), failures) + extraMs;
    return delayMs > 0 ? { at: clock.now() + delayMs, among: deadlines } : undefined;
  };
  /** If `countsAsAttempt` is true, the failure counts as a delivery attempt and increases the backoff. */
  const failLease = (activeLease: Lease, countsAsAttempt: boolean): void => {
    const { entry } = activeLease;
    releaseLease(activeLease, 'failed');
    if (!countsAsAttempt) putBack(entry, redeliveryTimeAfter(entry.failures + 1));
    else if (!countFailure(activeLease)) putBack(entry, redeliveryTimeAfter(entry.failures));
  };
  /** Counts a failure. Returns true if the message used up its attempts and went to the dead-letter topic. */
  const countFailure = ({ entry, consumer }: Lease): boolean => {
    const { deadLetterPolicy } = config();
    entry.failures += 1;
    if (deadLetterPolicy === null) return false;
    entry.countedFailures += 1;
    if (entry.countedFailures < deadLetterPolicy.maxDeliveryAttempts || !publishDeadLetter(entry))
      return false;
    finishMessage(entry);
    onEnded(entry, 'dead-lettered', consumer.kind);
    return true;
  };
  const nack = (nackedLeases: readonly Lease[]): void => {
    const sortedLeases = nackedLeases.toSorted((a, b) => a.entry.serial - b.entry.serial);
    for (const activeLease of nackedLeases) releaseLease(activeLease, 'failed');
    const leasesToRequeue = sortedLeases.filter((activeLease) => !countFailure(activeLease));
    // Puts the messages back last to first. Each ordering key then keeps its order, and waits for the backoff of its
    // first message.
    for (const { entry, extraBackoffMs } of leasesToRequeue.toReversed()) {
      putBack(
        entry,
        redeliveryTimeAfter(entry.failures, extraBackoffMs) ?? {
          at: realClock.now() + NACK_DELAY_MS,
          among: nackDelays,
        },
      );
    }
  };
  /**
   * Looks up the lease of each ack ID without changing any lease, and lists the IDs that have none. Duplicate IDs count
   * once.
   */
  const findLeases = (
    ids: Iterable<string>,
  ): Readonly<{ found: readonly Lease[]; invalid: readonly string[] }> => {
    const validLeases: Lease[] = [];
    const invalidIds: string[] = [];
    for (const id of new Set(ids)) {
      const activeLease = leases.get(id);
      if (activeLease === undefined) invalidIds.push(id);
      else validLeases.push(activeLease);
    }
    return { found: validLeases, invalid: invalidIds };
  };
  const dispatch = (): void => {
    // Delivering may publish a dead letter and re-enter this function. In that case, the loop below runs once more.
    if (isDispatching) {
      needsAnotherPass = true;
      return;
    }
    isDispatching = true;
    try {
      do {
        needsAnotherPass = false;
        for (let busyConsumers = 0; backlog.hasReady() && busyConsumers < consumers.length; ) {
          consumerIndex = (consumerIndex + 1) % consumers.length;
          const consumer = consumers[consumerIndex];
          const capacity = consumer?.room();
          const entries = capacity === undefined ? [] : backlog.take(capacity, dropIfStale);
          if (consumer === undefined || entries.length === 0) busyConsumers += 1;
          else {
            busyConsumers = 0;
            consumer.deliver(entries.map((entry) => createLease(entry, consumer)));
          }
        }
      } while (needsAnotherPass);
    } finally {
      isDispatching = false;
    }
  };

  return {
    enqueue: (stored) => void pendingMessages.push(stored),
    admit() {
      admitPending();
      dispatch();
    },
    dispatch,
    join(consumer) {
      // Moves newly published messages into the backlog first. A client that starts pulling after a publish has already
      // received the publish response, so they need not be held back.
      admitPending();
      consumers.push(consumer);
      dispatch();
    },
    leave(consumer) {
      const index = consumers.indexOf(consumer);
      if (index >= 0) consumers.splice(index, 1);
    },
    acknowledge(ids) {
      const { found, invalid } = findLeases(ids);
      for (const activeLease of found) {
        leaseGrace.answered(activeLease);
        releaseLease(activeLease, 'acked');
        if (config().enableExactlyOnceDelivery) recentAcks.add(activeLease.ackId);
        finishMessage(activeLease.entry);
        onEnded(activeLease.entry, 'acknowledged', activeLease.consumer.kind);
      }
      dispatch();
      return invalid.filter((id) => !recentAcks.has(id));
    },
    unordered(ids) {
      const { found } = findLeases(ids);
      const requestedEntries = new Set(found.map(({ entry }) => entry));
      const hasEarlierOutstanding = ({ entry: { line, serial } }: Lease) =>
        line?.outstanding.values().some((other) => other.serial < serial && !requestedEntries.has(other));
      return found.filter(hasEarlierOutstanding).map(({ ackId }) => ackId);
    },
    modifyAckDeadlines(secondsByAckId) {
      const { found, invalid } = findLeases(secondsByAckId.keys());
      const leasesToNack: Lease[] = [];
      for (const activeLease of found) {
        const extensionSeconds = secondsByAckId.get(activeLease.ackId) ?? 0;
        if (extensionSeconds === 0) {
          leaseGrace.answered(activeLease);
          leasesToNack.push(activeLease);
        } else {
          leaseGrace.extended(activeLease);
          deadlines.set(activeLease.deadline, clock.now() + extensionSeconds * 1000);
        }
      }
      nack(leasesToNack);
      dispatch();
      return invalid;
    },
    postponeRedelivery(ackId, waitMs) {
      const activeLease = leases.get(ackId);
      if (activeLease !== undefined) activeLease.extraBackoffMs = waitMs;
      return activeLease !== undefined;
    },
    takeBack(takenLeases) {
      for (const activeLease of takenLeases.toReversed()) {
        if (leases.get(activeLease.ackId) !== activeLease) continue;
        releaseLease(activeLease, 'revoked');
        putBack(activeLease.entry);
      }
      dispatch();
    },
    unacked() {
      admitPending();
      const [now, retentionPeriodMs] = [clock.now(), retentionMs()];
      const allEntries = unackedEntries.toArray();
      return now - oldestPublishMs <= retentionPeriodMs
        ? allEntries
        : allEntries.filter(({ publishTimeMs }) => now - publishTimeMs <= retentionPeriodMs);
    },
    look(limit) {
      const waitingMessages: Waiting[] = [];
      for (const entry of unackedEntries.values()) {
        if (waitingMessages.length >= limit) return waitingMessages;
        if (!isStale(entry)) waitingMessages.push(describeEntry(entry, leaseByEntry.get(entry), nackDelays));
      }
      for (const { message, publishTimeMs } of pendingMessages.slice(0, limit - waitingMessages.length)) {
        waitingMessages.push({ message, publishTimeMs, state: 'ready', failures: 0 });
      }
      return waitingMessages;
    },
    acked: ackedMessages.all,
    restart(messages, retainedAckedMessages) {
      for (const activeLease of leases.values()) releaseLease(activeLease, 'revoked');
      deadlines.close();
      nackDelays.close();
      resetBacklog();
      pendingMessages = [];
      unackedEntries.clear();
      ackedMessages.replace(new Set(retainedAckedMessages));
      for (const stored of messages) addToBacklog(stored);
      dispatch();
    },
    restore(messages, retainedAckedMessages) {
      ackedMessages.replace(retainedAckedMessages);
      return forEach(messages, ({ stored, failures, countedFailures }) =>
        Object.assign(addToBacklog(stored), { failures, countedFailures }),
      );
    },
    outstanding: () => leases.size,
    awaited: () => leaseGrace.waiting() + nackDelays.size() + pendingMessages.length,
    backlog: () => backlog.size() + pendingMessages.length,
    close() {
      deadlines.close();
      nackDelays.close();
      leaseGrace.close();
      consumers.length = 0;
    },
  };
}
