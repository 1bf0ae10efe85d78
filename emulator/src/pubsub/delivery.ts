/**
 * Delivers the messages of one subscription to its consumers. A delivered message is leased until it is acknowledged.
 * It returns to the backlog if it is nacked or its ack deadline passes.
 *
 * Every delivery has its own ack ID. A returned message waits for its backoff. If its attempts are used up, it goes to
 * the dead-letter topic, or stays if that topic does not exist. Finished messages are discarded unless the subscription
 * retains them for a seek.
 */
import type { Clock } from '../clock.ts';
import { forEach } from '../steps.ts';
import { largeMap } from '../large-map.ts';
import { backoffMs } from './backoff.ts';
import type { Backlog, Entry, RedeliveryTime } from './backlog.ts';
import { createAlarm, createDeadlines, type Deadlines } from './deadlines.ts';
import type { BacklogFactory } from './fault-injecting-backlog.ts';
import type { Consumer, Lease, LeaseEnd } from './lease.ts';
import type { Waiting } from './waiting-message.ts';
import type { Ended } from './recent-deliveries.ts';
import { createLeaseGrace } from './lease-grace.ts';
import { createRetainedMessages, type StoredMessage } from './stored-messages.ts';
import type { Subscription } from './wire.ts';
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
  toDeadLetters: (entry: Entry) => boolean,
  retentionMs: () => number,
  /** Called when a message is acknowledged or dead-lettered, with the kind of consumer that had it last. */
  onEnded: (entry: Entry, endReason: Ended['how'], consumerKind: Consumer['kind']) => void = () => undefined,
): Delivery {
  const leases = new Map<string, Lease>();
  const leaseByEntry = new Map<Entry, Lease>();
  const consumers: Consumer[] = [];
  const unacked = largeMap<Entry, Entry>();
  /**
   * A lower bound on all publish times. While it is within the retention period, a save does not need to check each
   * message.
   */
  let oldestMs = Number.POSITIVE_INFINITY;
  let pendingMessages: StoredMessage[] = [];
  const acked = createRetainedMessages(clock.now, () => (config().retainAckedMessages ? retentionMs() : 0));
  const realClock = clock.moves?.real ?? clock;
  let deadlines: Deadlines;
  /** The delays after nacks. They use real time, because the clients that close their streams run in real time. */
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
  let dispatching = false;
  let needsAnotherPass = false;
  const isStale = ({ publishTimeMs }: StoredMessage): boolean => clock.now() - publishTimeMs > retentionMs();
  const dropIfStale = (entry: Entry): boolean => isStale(entry) && unacked.delete(entry);
  const add = (stored: StoredMessage): Entry => {
    const entry = backlog.add(stored);
    unacked.set(entry, entry);
    oldestMs = Math.min(oldestMs, entry.publishTimeMs);
    return entry;
  };
  const admitPending = (): void => {
    for (const stored of pendingMessages.splice(0)) add(stored);
  };
  const finishMessage = (entry: Entry): void => {
    unacked.delete(entry);
    const { message, publishTimeMs, bytes } = entry;
    if (!entry.isCopy) acked.add({ message, publishTimeMs, bytes });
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
  const putBack = (entry: Entry, until?: RedeliveryTime): void => {
    for (const later of backlog.putBack(entry, until)) {
      const revoked = leaseByEntry.get(later);
      if (revoked !== undefined) releaseLease(revoked, 'revoked');
    }
  };
  const backoff = (failures: number): RedeliveryTime | undefined => {
    const ms = backoffMs(config(), failures);
    return ms > 0 ? { at: clock.now() + ms, among: deadlines } : undefined;
  };
  /** If `countsAsAttempt` is true, the failure counts as a delivery attempt and increases the backoff. */
  const failLease = (activeLease: Lease, countsAsAttempt: boolean): void => {
    const { entry } = activeLease;
    releaseLease(activeLease, 'failed');
    if (!countsAsAttempt) putBack(entry, backoff(entry.failures + 1));
    else if (!countFailure(activeLease)) putBack(entry, backoff(entry.failures));
  };
  /** Counts a failure. Returns true if the message used up its attempts and went to the dead-letter topic. */
  const countFailure = ({ entry, consumer }: Lease): boolean => {
    const { deadLetterPolicy } = config();
    entry.failures += 1;
    if (deadLetterPolicy === null) return false;
    entry.countedFailures += 1;
    if (entry.countedFailures < deadLetterPolicy.maxDeliveryAttempts || !toDeadLetters(entry)) return false;
    finishMessage(entry);
    onEnded(entry, 'dead-lettered', consumer.kind);
    return true;
  };
  const nack = (nackedLeases: readonly Lease[]): void => {
    const sorted = nackedLeases.toSorted((a, b) => a.entry.serial - b.entry.serial);
    for (const activeLease of nackedLeases) releaseLease(activeLease, 'failed');
    const entriesToRequeue = sorted
      .filter((activeLease) => !countFailure(activeLease))
      .map(({ entry }) => entry);
    // Put the messages back in reverse order, so that each key keeps its order and the backoff of its first message
    // applies.
    for (const entry of entriesToRequeue.toReversed()) {
      putBack(entry, backoff(entry.failures) ?? { at: realClock.now() + NACK_DELAY_MS, among: nackDelays });
    }
  };
  /** Resolves all IDs before any lease is changed. Duplicate IDs count once. */
  const findLeases = (
    ids: Iterable<string>,
  ): Readonly<{ found: readonly Lease[]; invalid: readonly string[] }> => {
    const found: Lease[] = [];
    const invalid: string[] = [];
    for (const id of new Set(ids)) {
      const activeLease = leases.get(id);
      if (activeLease === undefined) invalid.push(id);
      else found.push(activeLease);
    }
    return { found, invalid };
  };
  const describeEntry = (entry: Entry): Waiting => {
    const { message, publishTimeMs, failures, line } = entry;
    const activeLease = leaseByEntry.get(entry);
    const { alarm: wait, setIn } = (line ?? entry).backoff ?? {};
    const isFirst = line === undefined || (line.outstanding.size === 0 && line.waiting.peek() === entry);
    const commonFields = { message, publishTimeMs, failures };
    if (activeLease !== undefined)
      return { ...commonFields, state: 'in flight', untilMs: activeLease.deadline.at };
    if (!isFirst) return { ...commonFields, state: 'behind its key' };
    if (wait === undefined || wait.index < 0) return { ...commonFields, state: 'ready' };
    // The delay after a nack is in real time, so it has no `untilMs` on the stack's clock.
    return { ...commonFields, state: 'backing off', ...(setIn !== nackDelays && { untilMs: wait.at }) };
  };
  const dispatch = (): void => {
    // Delivering may publish a dead letter and re-enter this function. In that case, the loop below runs once more.
    if (dispatching) {
      needsAnotherPass = true;
      return;
    }
    dispatching = true;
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
      dispatching = false;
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
      // Make pending messages available first, because a client that starts pulling after a publish has already
      // received the publish response.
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
        finishMessage(activeLease.entry);
        onEnded(activeLease.entry, 'acknowledged', activeLease.consumer.kind);
      }
      dispatch();
      return invalid;
    },
    unordered(ids) {
      const { found } = findLeases(ids);
      const requestedEntries = new Set(found.map(({ entry }) => entry));
      const hasEarlierOutstanding = ({ entry: { line, serial } }: Lease) =>
        line?.outstanding.values().some((other) => other.serial < serial && !requestedEntries.has(other));
      return found.filter(hasEarlierOutstanding).map(({ ackId }) => ackId);
    },
    modifyAckDeadlines(seconds) {
      const { found, invalid } = findLeases(seconds.keys());
      const nacks: Lease[] = [];
      for (const activeLease of found) {
        const extension = seconds.get(activeLease.ackId) ?? 0;
        if (extension === 0) {
          leaseGrace.answered(activeLease);
          nacks.push(activeLease);
        } else {
          leaseGrace.extended(activeLease);
          deadlines.set(activeLease.deadline, clock.now() + extension * 1000);
        }
      }
      nack(nacks);
      dispatch();
      return invalid;
    },
    takeBack(taken) {
      for (const activeLease of taken.toReversed()) {
        if (leases.get(activeLease.ackId) !== activeLease) continue;
        releaseLease(activeLease, 'revoked');
        putBack(activeLease.entry);
      }
      dispatch();
    },
    unacked() {
      admitPending();
      const [now, retentionPeriodMs] = [clock.now(), retentionMs()];
      const all = unacked.toArray();
      return now - oldestMs <= retentionPeriodMs
        ? all
        : all.filter(({ publishTimeMs }) => now - publishTimeMs <= retentionPeriodMs);
    },
    look(limit) {
      const found: Waiting[] = [];
      for (const entry of unacked.values()) {
        if (found.length >= limit) return found;
        if (!isStale(entry)) found.push(describeEntry(entry));
      }
      for (const { message, publishTimeMs } of pendingMessages.slice(0, limit - found.length)) {
        found.push({ message, publishTimeMs, state: 'ready', failures: 0 });
      }
      return found;
    },
    acked: acked.all,
    restart(messages, retainedAckedMessages) {
      for (const activeLease of leases.values()) releaseLease(activeLease, 'revoked');
      deadlines.close();
      nackDelays.close();
      resetBacklog();
      pendingMessages = [];
      unacked.clear();
      acked.replace(new Set(retainedAckedMessages));
      for (const stored of messages) add(stored);
      dispatch();
    },
    restore(messages, retainedAckedMessages) {
      acked.replace(retainedAckedMessages);
      return forEach(messages, ({ stored, failures, countedFailures }) =>
        Object.assign(add(stored), { failures, countedFailures }),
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
