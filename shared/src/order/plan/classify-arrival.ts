/**
 * Decides whether a stream runs a message, drops it as a copy or dead-letters it. Pure. The worker acts on the verdict
 * (classify-deliveries.ts), and Desk predicts a retry from it.
 */
import { erasureReceipts, isErasedCopy } from '../stream/erased-numbers.ts';
import type { Arrival } from '../stream/mailbox.ts';
import type { StreamPolicy } from '../stream/options.ts';
import type { Receipt } from '../stream/receipts.ts';
import {
  beganAfterZero,
  type HeldMessage,
  isSkipped,
  isUnstarted,
  knowsIdentity,
  mayBeInMergedRange,
  processedMessageHash,
  startedMessageHash,
  type StreamState,
} from '../stream/stream-state.ts';

export type ArrivalRules = Pick<
  StreamPolicy,
  'start' | 'startsAtLowest' | 'maxAhead' | 'extendsMaxAhead' | 'onUnknownStale'
>;

/** A dead letter, unless the stream has one of the receipts of `receiptsOfCopy`. */
export type Refusal =
  | 'otherEpoch'
  | 'skipped'
  | 'mayBeSkipped'
  | 'missedZero'
  | 'tooFarAhead'
  | 'conflict'
  | 'tooOld';

/** `new` runs or is held. The other verdicts that are no refusal are acknowledged without running. */
export type Verdict = 'new' | 'copy' | 'heldCopy' | 'assumedCopy' | 'belowStart' | Refusal;

/** `held` is the held message that has the arrival's number. */
export function classifyArrival(
  rules: ArrivalRules,
  state: StreamState,
  arrival: Arrival,
  held: HeldMessage | undefined,
): Verdict {
  const { number, hash, identity } = arrival;
  // Checked first, because a number from another counter cannot be compared.
  if (!matchesEpoch(state.epoch, arrival)) return 'otherEpoch';
  if (isErasedCopy(state, arrival)) return 'copy';
  if (isSkipped(state, number)) return mayBeInMergedRange(state, number) ? 'mayBeSkipped' : 'skipped';
  if (number <= state.last) {
    const processedHash = processedMessageHash(state, number);
    if (processedHash === hash) return 'copy';
    if (number < rules.start) return 'belowStart';
    if (processedHash !== undefined) return knowsIdentity(state, identity) ? 'copy' : 'conflict';
    if (number === 0 && beganAfterZero(state)) return 'missedZero';
    return rules.onUnknownStale === 'ack' ? 'assumedCopy' : 'tooOld';
  }
  if (number > highestAcceptedNumber(rules, state)) return 'tooFarAhead';
  // A number that started without being held has its hash in the stream's document.
  if ((startedMessageHash(state, number) ?? hash) !== hash && !knowsIdentity(state, identity))
    return 'conflict';
  if (held === undefined) return 'new';
  return held.hash === hash || knowsIdentity(state, identity, held) ? 'heldCopy' : 'conflict';
}

/** The receipts that would prove the message a copy after all. `ownReceipts` is called only if it may have run. */
export function receiptsOfCopy(
  verdict: Verdict,
  state: StreamState,
  arrival: Arrival,
  ownReceipts: () => readonly Receipt[],
): readonly Receipt[] {
  if (arrival.number > state.last || verdict === 'otherEpoch' || verdict === 'missedZero') return [];
  // Only a stream that has had an erasure pays for that read.
  const erased = state.erased === undefined ? [] : erasureReceipts(arrival);
  return verdict === 'skipped' || verdict === 'conflict' ? erased : [...ownReceipts(), ...erased];
}

export const matchesEpoch = (epoch: string | null, arrival: Partial<Pick<Arrival, 'epoch'>>): boolean =>
  epoch === null || arrival.epoch === undefined || arrival.epoch === epoch;

/** Until a stream has started, the limit counts from the position that the `start` option will give it. */
function highestAcceptedNumber(
  { start, startsAtLowest, maxAhead, extendsMaxAhead }: ArrivalRules,
  state: StreamState,
): number {
  // A stream holds a backlog faster than it drains it, so the limit counts only the numbers that have not arrived.
  const limit = maxAhead + (extendsMaxAhead ? state.held : 0);
  if (!isUnstarted(state)) return state.last + limit;
  return startsAtLowest ? Infinity : Math.max(state.last, start - 1) + limit;
}
