/**
 * Handles gaps that are older than `gap.timeout`. The missing numbers are first requested from the publisher's outbox.
 * Then the stream keeps waiting or skips them.
 *
 * If the store or the outbox is unavailable, nothing changes and the next sweep tries again. A crash after a repair may
 * republish the same numbers twice.
 */
import { logRoutine } from '../../core/log.ts';
import { ATTR, count } from '../../telemetry/instruments.ts';
import { type StreamDecision, updateStreamAtomically, type DecisionInput } from '../stream/update-stream.ts';
import type { StreamPolicy } from '../stream/options.ts';
import { isNextErased, missingBefore } from '../stream/erased-numbers.ts';
import { logFieldsOf } from '../worker/report.ts';
import { advanceToStart, openAtCounter } from './start.ts';
import {
  hasNotBegun,
  isSkipped,
  isUnstarted,
  NO_GAP,
  skipToFields,
  type StreamState,
} from '../stream/stream-state.ts';
import type { HeldMessage, StreamPage, StreamRef } from '../stream/stream-store.ts';
import type { VisitContext } from '../stream/mailbox.ts';

/** The missing numbers before the first held message, including both ends. */
export type Gap = Readonly<{ from: number; to: number }>;

export type ClosedGapCounts = Readonly<{
  /** Numbers that were published again. */
  repaired: number;
  /** Numbers that were skipped. */
  skipped: number;
}>;

const NO_GAPS_CLOSED: ClosedGapCounts = { repaired: 0, skipped: 0 };

/** Whether the settings ever repair or skip a gap. */
export const canRepairOrSkipGaps = ({
  repair,
  onGap,
  counter,
  start,
  startsAtLowest,
}: StreamPolicy): boolean =>
  repair !== undefined || onGap !== 'wait' || counter !== undefined || start > 1 || startsAtLowest;

/**
 * Returns the gap before the first held message, unless the stream is leased or blocked. An erased number ends the gap,
 * so it is never republished. A joining stream sets `includesErased`, because it begins at a held message.
 */
function gapOf(
  state: StreamState,
  firstHeld: HeldMessage | undefined,
  includesErased = false,
): Gap | undefined {
  if (firstHeld === undefined || state.lease !== null || state.blocked !== null) return undefined;
  return missingBefore(includesErased ? { ...state, erased: [] } : state, firstHeld.number);
}

/** If the gap's timeout has passed, moves the stream to its start, or repairs or skips the gap. */
export async function closeGap(
  policy: StreamPolicy,
  ref: StreamRef,
  state: StreamState,
  nowMs: number,
  context: VisitContext,
): Promise<ClosedGapCounts> {
  const { start, counter, gapTimeoutMs } = policy;
  // A due stream may already hold the missing number, so it must be visited first.
  if (state.readyAt !== null || !mayCloseGap(state, gapTimeoutMs, nowMs)) return NO_GAPS_CLOSED;
  const isBelowStart = isUnstarted(state) && state.last + 1 < start && start > 1;
  if (isBelowStart && (await advanceToStart(policy, ref, context))) return NO_GAPS_CLOSED;
  const lacksOpening = counter !== undefined && isUnstarted(state) && state.opening === undefined;
  const openedState = lacksOpening ? await openAtCounter(policy, counter, ref) : undefined;
  return repairOrSkipGap(policy, ref, openedState ?? state, context);
}

async function repairOrSkipGap(
  policy: StreamPolicy,
  ref: StreamRef,
  state: StreamState,
  context: VisitContext,
): Promise<ClosedGapCounts> {
  const { store, gapTimeoutMs } = policy;
  // With `lowest`, every number before the first held message predates this consumer.
  const opening = policy.startsAtLowest && isUnstarted(state) ? Infinity : (state.opening ?? 0);
  const isInitialGap = state.last + 1 < opening;
  const beginsStream = isInitialGap && hasNotBegun(state);
  // Messages from before the subscription are not republished, because every other subscriber would get them again.
  const repair = beginsStream ? undefined : policy.repair;
  // Missing numbers below the opening predate this consumer, so `onGap` does not apply.
  const gapAction = isInitialGap ? 'skip' : policy.onGap;
  if (repair === undefined && gapAction === 'wait') return NO_GAPS_CLOSED;
  const missingRange = gapOf(state, (await store.held(ref, state.last + 1, 1))[0], beginsStream);
  if (missingRange === undefined) return NO_GAPS_CLOSED;
  // With `skip`, a gap is repaired only once. If it is still open after another timeout, the repair did not help.
  if (repair !== undefined && (state.repairedAt === null || gapAction === 'wait')) {
    const { length: repairedCount } = await repair.republish(ref.key, missingRange);
    for (let index = 0; index < repairedCount; index += 1)
      count('gapRepairs', { [ATTR.consumer]: ref.consumer });
    if (repairedCount > 0 || gapAction === 'wait') {
      const event = repairedCount > 0 ? 'order_gap_repaired' : 'order_gap_not_found';
      const fields = { event, ...logFieldsOf(ref), ...missingRange, numbers: repairedCount };
      context.log.warn("Tried to republish missing messages from the publisher's outbox.", fields);
      await updateStreamAtomically(policy, ref, decideRepairTimestamp(missingRange));
      return { repaired: repairedCount, skipped: 0 };
    }
  }
  const lastNumberToSkip = isInitialGap ? Math.min(missingRange.to, opening - 1) : missingRange.to;
  const gap = await updateStreamAtomically(
    policy,
    ref,
    decideGapSkip(gapTimeoutMs, { from: missingRange.from, to: lastNumberToSkip }),
  );
  return gap === undefined ? NO_GAPS_CLOSED : reportSkippedGap(ref, beginsStream, gap, context);
}

/**
 * Makes the listed streams due if their gap is an erased number. Release 0.16.0 stored a stream in that state, and only
 * the stream's next message would end it.
 */
export async function continueAtErasedNumbers(policy: StreamPolicy, { streams }: StreamPage): Promise<void> {
  const waitsForErased = (state: StreamState): boolean => state.readyAt === null && isNextErased(state);
  for (const stream of streams) {
    if (!('state' in stream) || !waitsForErased(stream.state)) continue;
    await updateStreamAtomically(policy, stream.ref, ({ state, nowMs }) => ({
      result: undefined,
      ...(waitsForErased(state) && { fields: { readyAt: nowMs } }),
    }));
  }
}

function reportSkippedGap(
  ref: StreamRef,
  beginsStream: boolean,
  gap: Gap,
  { log }: VisitContext,
): ClosedGapCounts {
  if (beginsStream) {
    // These numbers predate the consumer, so skipping them is not an error.
    const fields = { event: 'order_stream_began', ...logFieldsOf(ref), first: gap.to + 1 };
    logRoutine(log, 'Started a stream after skipping numbers from before this consumer joined.', fields);
    return NO_GAPS_CLOSED;
  }
  const skippedCount = gap.to - gap.from + 1;
  count('gapSkips', { [ATTR.consumer]: ref.consumer });
  const fields = { event: 'order_gap_skipped', ...logFieldsOf(ref), ...gap, numbers: skippedCount };
  log.error('Skipped missing sequence numbers. The stream continues without them.', fields);
  return { repaired: 0, skipped: skippedCount };
}

/** Skips the numbers of a timed-out gap, but not beyond `missingRange`. */
function decideGapSkip(timeoutMs: number, missingRange: Gap) {
  return ({ state, nowMs, first }: DecisionInput): StreamDecision<Gap | undefined> => {
    // Our own commit was applied, but its reply was lost.
    if (state.last >= missingRange.to && isSkipped(state, missingRange.to)) return { result: missingRange };
    // `missingRange` already ends before the erased numbers that must stay.
    const gap = gapOf(state, first, true);
    if (gap?.from !== missingRange.from || !mayCloseGap(state, timeoutMs, nowMs))
      return { result: undefined };
    const skippedRange = { from: gap.from, to: Math.min(gap.to, missingRange.to) };
    return {
      result: skippedRange,
      fields: { ...skipToFields(state, skippedRange.to), ...NO_GAP, readyAt: nowMs },
    };
  };
}

/** Records the repair attempt, so that the next sweep does not repeat it. */
function decideRepairTimestamp(missingRange: Gap) {
  return ({ state, nowMs, first }: DecisionInput): StreamDecision<boolean> => {
    if (gapOf(state, first)?.from !== missingRange.from) return { result: false };
    return { result: true, fields: { repairedAt: nowMs } };
  };
}

/** Whether the gap is old enough to repair or skip, and any earlier repair has had time to arrive. */
const mayCloseGap = (state: StreamState, timeoutMs: number, nowMs: number): boolean =>
  isGapTimedOut(state, timeoutMs, nowMs) &&
  (state.repairedAt === null || state.repairedAt + timeoutMs <= nowMs);

/** Whether the gap is as old as `timeoutMs`. Its age belongs to one value of `last`. */
const isGapTimedOut = (state: StreamState, timeoutMs: number, nowMs: number): boolean =>
  state.waitingSince !== null && state.gapAt === state.last && state.waitingSince + timeoutMs <= nowMs;
