/**
 * Delivers the messages of one subscription to its consumers. A delivered message is leased until it is acknowledged.
 * It returns to the backlog if it is nacked or its ack deadline passes.
 *
 * Every delivery has its own ack ID. A returned message waits for its backoff. If its attempts are used up, it goes to
 * the dead-letter topic, or stays if that topic does not exist. Finished messages are discarded unless the subscription
 * retains them for a seek.
 */
import type { Clock } from '../clock.ts';
import { forEach, type Steps } from '../steps.ts';
import { largeMap } from '../large-map.ts';
import { backoffMs } from './backoff.ts';
import type { Backlog, Entry, Unacked, Until } from './backlog.ts';
import { alarm, createDeadlines, type Deadlines } from './deadlines.ts';
import type { NewBacklog } from './disturbed-backlog.ts';
import type { Consumer, Lease, LeaseEnd } from './lease.ts';
import type { Waiting } from './waiting.ts';
import type { Ended } from './recent.ts';
import { createPatience } from './patience.ts';
import { retained, type Stored } from './stored.ts';
import type { Subscription } from './wire.ts';

export type Delivery = Readonly<{
  /** Adds a published message. Consumers that have already joined do not get it until `admit` is called. */
  enqueue(stored: Stored): void;
  /** Makes the enqueued messages available and dispatches them. */
  admit(): void;
  /**
   * Delivers all messages that can be delivered now. Call it whenever messages or consumer capacity may have become
   * available.
   */
  dispatch(): void;
  join(consumer: Consumer): void;
  leave(consumer: Consumer): void;
  /** Acknowledges the IDs that have a valid lease and returns the remaining IDs. */
  acknowledge(ackIds: readonly string[]): readonly string[];
  /**
   * Returns the IDs that would be acknowledged out of order, because an earlier message with the same ordering key is
   * outstanding and not in the list.
   */
  unordered(ackIds: readonly string[]): readonly string[];
  /**
   * Sets each ID's ack deadline in seconds, where 0 is a nack. Returns the IDs without a valid lease. The order of the
   * IDs does not matter: a nack that revokes later messages of its ordering key does not invalidate their IDs in the
   * same call.
   */
  modifyAckDeadlines(seconds: ReadonlyMap<string, number>): readonly string[];
  /** Takes the messages back as if they had never been delivered. */
  takeBack(leases: readonly Lease[]): void;
  /** Returns all waiting and outstanding messages that are still within the retention period. */
  unacked(): readonly Entry[];
  /** Describes up to `limit` unacknowledged messages for inspection, in publish order. Has no side effects. */
  look(limit: number): readonly Waiting[];
  /** Returns the retained acknowledged messages. */
  acked(): readonly Stored[];
  /**
   * Revokes all leases and replaces the backlog with `unacked`. The `acked` messages are kept if the subscription
   * retains acknowledged messages.
   */
  restart(unacked: readonly Stored[], acked: readonly Stored[]): void;
  /** Loads saved messages. Call it before the first consumer joins. */
  restore(unacked: readonly Unacked[], acked: Set<Stored>): Steps;
  outstanding(): number;
  /**
   * Counts the work that a clock move must wait for, such as leases in their grace period and messages that were just
   * nacked.
   */
  awaited(): number;
  backlog(): number;
  close(): void;
}>;

/**
 * The minimum delay before a nacked message is redelivered, as in Google's emulator. Without it, a subscriber that
 * nacks while closing would get the message again on the stream that it is closing.
 */
const NACK_MS = 50;

export function createDelivery(
  clock: Clock,
  config: () => Subscription,
  newBacklog: NewBacklog,
  nextAckId: () => string,
  /** Publishes to the dead-letter topic. Returns false if that topic does not exist. */
  toDeadLetters: (entry: Entry) => boolean,
  retentionMs: () => number,
  /** Called when a message is acknowledged or dead-lettered, with the kind of consumer that had it last. */
  ended: (entry: Entry, how: Ended['how'], by: Consumer['kind']) => void = () => undefined,
): Delivery {
  const leases = new Map<string, Lease>();
  const leaseOf = new Map<Entry, Lease>();
  const consumers: Consumer[] = [];
  const unacked = largeMap<Entry, Entry>();
  /**
   * A lower bound on all publish times. While it is within the retention period, a save does not need to check each
   * message.
   */
  let oldestMs = Number.POSITIVE_INFINITY;
  let arriving: Stored[] = [];
  const acked = retained(clock.now, () => (config().retainAckedMessages ? retentionMs() : 0));
  const real = clock.moves?.real ?? clock;
  let deadlines: Deadlines;
  /** The delays after nacks. They use real time, because the clients that close their streams run in real time. */
  let nacked: Deadlines;
  let backlog: Backlog;
  const begin = (): void => {
    deadlines = createDeadlines(clock, () => dispatch());
    nacked = createDeadlines(real, () => dispatch());
    backlog = newBacklog(deadlines);
  };
  begin();
  const patience = createPatience(clock, {
    isHeld: (held) => leases.get(held.ackId) === held,
    extend: (held) => deadlines.set(held.deadline, clock.now() + held.consumer.ackDeadlineSeconds() * 1000),
    expire: (held, counts) => fail(held, counts),
    afterWait: () => dispatch(),
  });
  let turn = 0;
  let dispatching = false;
  let again = false;
  const isStale = ({ publishTimeMs }: Stored): boolean => clock.now() - publishTimeMs > retentionMs();
  const dropIfStale = (entry: Entry): boolean => isStale(entry) && unacked.delete(entry);
  const add = (stored: Stored): Entry => {
    const entry = backlog.add(stored);
    unacked.set(entry, entry);
    oldestMs = Math.min(oldestMs, entry.publishTimeMs);
    return entry;
  };
  const takeIn = (): void => {
    for (const stored of arriving.splice(0)) add(stored);
  };
  const finish = (entry: Entry): void => {
    unacked.delete(entry);
    const { message, publishTimeMs, bytes } = entry;
    if (!entry.isCopy) acked.add({ message, publishTimeMs, bytes });
    backlog.done(entry);
  };
  const lease = (entry: Entry, consumer: Consumer): Lease => {
    const deadline = alarm(() => patience.due(made));
    const { since, givenIn } = patience.given();
    const made: Lease = {
      since,
      givenIn,
      ackId: nextAckId(),
      entry,
      consumer,
      deliveryAttempt: config().deadLetterPolicy === null ? 0 : entry.countedFailures + 1,
      deadline,
    };
    leases.set(made.ackId, made);
    leaseOf.set(entry, made);
    deadlines.set(deadline, clock.now() + consumer.ackDeadlineSeconds() * 1000);
    return made;
  };
  const release = (held: Lease, end: LeaseEnd): void => {
    deadlines.remove(held.deadline);
    patience.over(held);
    leases.delete(held.ackId);
    leaseOf.delete(held.entry);
    held.consumer.released(held, end);
  };
  const putBack = (entry: Entry, until?: Until): void => {
    for (const later of backlog.putBack(entry, until)) {
      const revoked = leaseOf.get(later);
      if (revoked !== undefined) release(revoked, 'revoked');
    }
  };
  const backoff = (failures: number): Until | undefined => {
    const ms = backoffMs(config(), failures);
    return ms > 0 ? { at: clock.now() + ms, among: deadlines } : undefined;
  };
  /** If `counts` is true, the failure counts as a delivery attempt and increases the backoff. */
  const fail = (held: Lease, counts: boolean): void => {
    const { entry } = held;
    release(held, 'failed');
    if (!counts) putBack(entry, backoff(entry.failures + 1));
    else if (!countFailure(held)) putBack(entry, backoff(entry.failures));
  };
  /** Counts a failure. Returns true if the message used up its attempts and went to the dead-letter topic. */
  const countFailure = ({ entry, consumer }: Lease): boolean => {
    const { deadLetterPolicy } = config();
    entry.failures += 1;
    if (deadLetterPolicy === null) return false;
    entry.countedFailures += 1;
    if (entry.countedFailures < deadLetterPolicy.maxDeliveryAttempts || !toDeadLetters(entry)) return false;
    finish(entry);
    ended(entry, 'dead-lettered', consumer.kind);
    return true;
  };
  const nack = (all: readonly Lease[]): void => {
    const sorted = all.toSorted((a, b) => a.entry.serial - b.entry.serial);
    for (const held of all) release(held, 'failed');
    const back = sorted.filter((held) => !countFailure(held)).map(({ entry }) => entry);
    // Put the messages back in reverse order, so that each key keeps its order and the backoff of its first message
    // applies.
    for (const entry of back.toReversed()) {
      putBack(entry, backoff(entry.failures) ?? { at: real.now() + NACK_MS, among: nacked });
    }
  };
  /** Resolves all IDs before any lease is changed. Duplicate IDs count once. */
  const lookUp = (
    ids: Iterable<string>,
  ): Readonly<{ found: readonly Lease[]; invalid: readonly string[] }> => {
    const found: Lease[] = [];
    const invalid: string[] = [];
    for (const id of new Set(ids)) {
      const held = leases.get(id);
      if (held === undefined) invalid.push(id);
      else found.push(held);
    }
    return { found, invalid };
  };
  const lookOf = (entry: Entry): Waiting => {
    const { message, publishTimeMs, failures, line } = entry;
    const held = leaseOf.get(entry);
    const { alarm: wait, setIn } = (line ?? entry).backoff ?? {};
    const isFirst = line === undefined || (line.outstanding.size === 0 && line.waiting.peek() === entry);
    const at = { message, publishTimeMs, failures };
    if (held !== undefined) return { ...at, state: 'in flight', untilMs: held.deadline.at };
    if (!isFirst) return { ...at, state: 'behind its key' };
    if (wait === undefined || wait.index < 0) return { ...at, state: 'ready' };
    // The delay after a nack is in real time, so it has no `untilMs` on the stack's clock.
    return { ...at, state: 'backing off', ...(setIn !== nacked && { untilMs: wait.at }) };
  };
  const dispatch = (): void => {
    // Delivering may publish a dead letter and re-enter this function. In that case, the loop below runs once more.
    if (dispatching) {
      again = true;
      return;
    }
    dispatching = true;
    try {
      do {
        again = false;
        for (let full = 0; backlog.hasReady() && full < consumers.length; ) {
          turn = (turn + 1) % consumers.length;
          const consumer = consumers[turn];
          const room = consumer?.room();
          const entries = room === undefined ? [] : backlog.take(room, dropIfStale);
          if (consumer === undefined || entries.length === 0) full += 1;
          else {
            full = 0;
            consumer.deliver(entries.map((entry) => lease(entry, consumer)));
          }
        }
      } while (again);
    } finally {
      dispatching = false;
    }
  };

  return {
    enqueue: (stored) => void arriving.push(stored),
    admit() {
      takeIn();
      dispatch();
    },
    dispatch,
    join(consumer) {
      // A client that starts pulling after a publish has already received the publish response.
      takeIn();
      consumers.push(consumer);
      dispatch();
    },
    leave(consumer) {
      const index = consumers.indexOf(consumer);
      if (index >= 0) consumers.splice(index, 1);
    },
    acknowledge(ids) {
      const { found, invalid } = lookUp(ids);
      for (const held of found) {
        patience.answered(held);
        release(held, 'acked');
        finish(held.entry);
        ended(held.entry, 'acknowledged', held.consumer.kind);
      }
      dispatch();
      return invalid;
    },
    unordered(ids) {
      const { found } = lookUp(ids);
      const named = new Set(found.map(({ entry }) => entry));
      const isBehind = ({ entry: { line, serial } }: Lease) =>
        line?.outstanding.values().some((other) => other.serial < serial && !named.has(other));
      return found.filter(isBehind).map(({ ackId }) => ackId);
    },
    modifyAckDeadlines(seconds) {
      const { found, invalid } = lookUp(seconds.keys());
      const nacks: Lease[] = [];
      for (const held of found) {
        const extension = seconds.get(held.ackId) ?? 0;
        if (extension === 0) {
          patience.answered(held);
          nacks.push(held);
        } else {
          patience.extended(held);
          deadlines.set(held.deadline, clock.now() + extension * 1000);
        }
      }
      nack(nacks);
      dispatch();
      return invalid;
    },
    takeBack(taken) {
      for (const held of taken.toReversed()) {
        if (leases.get(held.ackId) !== held) continue;
        release(held, 'revoked');
        putBack(held.entry);
      }
      dispatch();
    },
    unacked() {
      takeIn();
      const [now, keptMs] = [clock.now(), retentionMs()];
      const all = unacked.toArray();
      return now - oldestMs <= keptMs
        ? all
        : all.filter(({ publishTimeMs }) => now - publishTimeMs <= keptMs);
    },
    look(limit) {
      const found: Waiting[] = [];
      for (const entry of unacked.values()) {
        if (found.length >= limit) return found;
        if (!isStale(entry)) found.push(lookOf(entry));
      }
      for (const { message, publishTimeMs } of arriving.slice(0, limit - found.length)) {
        found.push({ message, publishTimeMs, state: 'ready', failures: 0 });
      }
      return found;
    },
    acked: acked.all,
    restart(messages, ackedBefore) {
      for (const held of leases.values()) release(held, 'revoked');
      deadlines.close();
      nacked.close();
      begin();
      arriving = [];
      unacked.clear();
      acked.replace(new Set(ackedBefore));
      for (const stored of messages) add(stored);
      dispatch();
    },
    restore(messages, ackedBefore) {
      acked.replace(ackedBefore);
      return forEach(messages, ({ stored, failures, countedFailures }) =>
        Object.assign(add(stored), { failures, countedFailures }),
      );
    },
    outstanding: () => leases.size,
    awaited: () => patience.waiting() + nacked.size() + arriving.length,
    backlog: () => backlog.size() + arriving.length,
    close() {
      deadlines.close();
      nacked.close();
      patience.close();
      consumers.length = 0;
    },
  };
}
