/**
 * A backlog that delays, duplicates or reorders messages according to the fault rules for `deliver`. Every delivery
 * counts for those rules, including redeliveries.
 *
 * - A delayed message waits on the clock. If it has an ordering key, later messages of that key wait too.
 * - A reordered message waits until the rule's number of later messages has passed it, or until the rule's time limit.
 *   A message with an ordering key on an ordered subscription is never reordered.
 * - A duplicate has its own ack ID and is delivered once, right after the original. It is never redelivered, and the
 *   two are acknowledged independently. An exactly-once subscription never delivers duplicates.
 *
 * Delayed and reordered messages count as waiting. Restarting a subscription's delivery discards pending faults.
 */
import type { Faults } from '../../faults/faults.ts';
import { type Action, DEFAULT_MAX_REORDER_WAIT_MS } from '../../faults/plan.ts';
import { type Backlog, createBacklog, type Entry, type ConsumerCapacity } from './backlog.ts';
import { createAlarm, type Alarm, type Deadlines } from './deadlines.ts';
import type { Subscription } from '../wire.ts';

/** A message that is held back until `left` later messages have been delivered or its alarm fires. */
type HeldBackMessage = { readonly entry: Entry; left: number; readonly alarm: Alarm };

const ORDERED_SKIP_REASON = 'the message has an ordering key on an ordered subscription';
const EXACTLY_ONCE_SKIP_REASON = 'exactly-once delivery hands out no second copy';

/** Creates a subscription's backlog, which schedules its alarms in `deadlines`. */
export type BacklogFactory = (deadlines: Deadlines) => Backlog;

export function createBacklogFactory(
  faults: Faults | undefined,
  now: () => number,
  config: () => Subscription,
): BacklogFactory {
  return (deadlines) => {
    const backlog = createBacklog(config().enableMessageOrdering);
    return faults === undefined ? backlog : withDeliveryFaults(backlog, deadlines, faults, now, config);
  };
}

function withDeliveryFaults(
  backlog: Backlog,
  deadlines: Deadlines,
  faults: Faults,
  now: () => number,
  config: () => Subscription,
): Backlog {
  const heldMessages = new Set<HeldBackMessage>();
  /**
   * Messages that a fault delayed, reordered or duplicated, and that are now ready. They are delivered before any other
   * message.
   */
  const dueEntries: Entry[] = [];
  /**
   * Delayed messages that were put back into their ordering key's queue. The fault rules are not applied to them again.
   */
  const delayedEntries = new WeakSet<Entry>();

  function holdMessage(entry: Entry, deliveriesLeft: number, ms: number): void {
    const heldMessage: HeldBackMessage = {
      entry,
      left: deliveriesLeft,
      alarm: createAlarm(() => releaseMessage(heldMessage)),
    };
    heldMessages.add(heldMessage);
    deadlines.set(heldMessage.alarm, now() + ms);
  }
  function releaseMessage(heldMessage: HeldBackMessage): void {
    heldMessages.delete(heldMessage);
    deadlines.remove(heldMessage.alarm);
    dueEntries.push(heldMessage.entry);
  }
  function countDelivery(): void {
    for (const heldMessage of heldMessages) {
      heldMessage.left -= 1;
      if (heldMessage.left <= 0) releaseMessage(heldMessage);
    }
  }
  function chooseFault(entry: Entry): Action | undefined {
    if (delayedEntries.delete(entry)) return undefined;
    const { name, enableExactlyOnceDelivery } = config();
    const getSkipReason = ({ type }: Action): string | undefined => {
      if (type === 'reorder' && entry.line !== undefined) return ORDERED_SKIP_REASON;
      return type === 'duplicate' && enableExactlyOnceDelivery ? EXACTLY_ONCE_SKIP_REASON : undefined;
    };
    return faults.decide('pubsub', 'deliver', name, { skip: getSkipReason })?.action;
  }
  function delayMessage(entry: Entry, ms: number): void {
    if (entry.line === undefined) return holdMessage(entry, Number.POSITIVE_INFINITY, ms);
    delayedEntries.add(entry);
    backlog.putBack(entry, { at: now() + ms, among: deadlines });
  }

  /** Takes one message at a time, because a fault on one message changes which message comes next. */
  function take(capacity: ConsumerCapacity, isStale: (entry: Entry) => boolean): Entry[] {
    const takenEntries: Entry[] = [];
    let takenBytes = 0;
    const remainingCapacity = (): ConsumerCapacity => ({
      ...capacity,
      messages: Math.min(capacity.messages - takenEntries.length, 1),
      bytes: capacity.bytes - takenBytes,
      oversize: capacity.oversize && takenEntries.length === 0,
      turn: 1,
    });
    const addToBatch = (entry: Entry): void => {
      takenEntries.push(entry);
      takenBytes += entry.bytes;
    };
    /**
     * Adds the messages in `dueEntries` to the batch. Returns false if one of them exceeds the consumer's remaining
     * capacity.
     */
    const takeDueEntries = (): boolean => {
      for (let dueEntry = dueEntries[0]; dueEntry !== undefined; dueEntry = dueEntries[0]) {
        const freeCapacity = remainingCapacity();
        if (freeCapacity.messages < 1 || (dueEntry.bytes > freeCapacity.bytes && !freeCapacity.oversize))
          return false;
        dueEntries.shift();
        if (!isStale(dueEntry)) addToBatch(dueEntry);
      }
      return true;
    };
    while (takeDueEntries() && takenEntries.length < Math.min(capacity.messages, capacity.turn)) {
      const [entry] = backlog.take(remainingCapacity(), isStale);
      if (entry === undefined) break;
      const action = chooseFault(entry);
      if (action?.type === 'delay') delayMessage(entry, action.ms);
      else if (action?.type === 'reorder') {
        holdMessage(entry, action.window, action.atMostMs ?? DEFAULT_MAX_REORDER_WAIT_MS);
      } else {
        addToBatch(entry);
        countDelivery();
        // Queue the duplicate first, so that it directly follows the original.
        if (action?.type === 'duplicate') dueEntries.unshift(copyOf(entry));
      }
    }
    return takenEntries;
  }

  return {
    add: backlog.add,
    hasReady: () => dueEntries.length > 0 || backlog.hasReady(),
    take(capacity, isStale) {
      const hasNoPendingFaults = dueEntries.length === 0 && heldMessages.size === 0;
      return hasNoPendingFaults && !faults.concern('pubsub', 'deliver', config().name)
        ? backlog.take(capacity, isStale)
        : take(capacity, isStale);
    },
    // A duplicate is in no ordering key's queue, so `done` has no effect for it.
    done: backlog.done,
    putBack: (entry, until) => (entry.isCopy ? [] : backlog.putBack(entry, until)),
    size: () => backlog.size() + heldMessages.size + dueEntries.length,
  };
}

const copyOf = (entry: Entry): Entry => ({
  ...entry,
  line: undefined,
  backoff: undefined,
  isCopy: true,
});
