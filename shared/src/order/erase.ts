/**
 * Erases one message of a stream. An erased number is not a held message, so it opens no gap and starts no gap's
 * timeout. stream/erased-numbers.ts describes what the stream does with it.
 */
import { randomUUID } from 'node:crypto';
import { PermanentError, TransientError } from '../core/errors.ts';
import { identifierHash } from '../core/hash.ts';
import { takeoverFields } from './plan/batch-start.ts';
import { matchesEpoch } from './plan/classify-arrival.ts';
import {
  erasedAt,
  erasureReceipts,
  isErasedCopy,
  moveErasedToReceipts,
  withErased,
} from './stream/erased-numbers.ts';
import { removeInline, withInline } from './stream/inline-holds.ts';
import { hasReceipt } from './stream/receipts.ts';
import {
  applyPatch,
  beganAfterZero,
  hasLiveLease,
  isSkipped,
  isUnstarted,
  mayBeInMergedRange,
  newStreamState,
  NO_GAP,
  processedMessageHash,
  skipToFields,
  startedMessageHash,
  type StreamFields,
  type StreamState,
} from './stream/stream-state.ts';
import type { HeldMessage, StreamChange, StreamRef, StreamStore } from './stream/stream-store.ts';

/** `hash` is the message's `contentHash`. */
export type NumberedMessage = Readonly<{ number: number; hash: string; epoch?: string | undefined }>;

type Erasure = 'erased' | 'passed' | 'taken';
type Change = Omit<StreamChange, 'patch'> & Readonly<{ fields: StreamFields }>;

/** These take up to 430 KB of the stream's document, whose limit is 1 MiB. */
const MAX_ERASED_NUMBERS = 10_000;

/**
 * Erases the message's number, and removes its held copy and any error that may quote it. The caller deletes the held
 * copy's payload. It is safe to repeat.
 *
 * - `erased`: the number is erased, now or by an earlier call.
 * - `passed`: the stream has run this message or skipped its number. Without `mayStart`, the same goes for a stream that
 *   is absent, or has not started and does not hold the message, because the message may predate the consumer.
 * - `taken`: another message has or had the number, or the stream no longer knows which message had it.
 *
 * Rejects with TransientError `STREAM_BUSY` while a batch may run the number, and with PermanentError
 * `TOO_MANY_ERASED` if 10,000 erased numbers already wait for their turn.
 */
export async function eraseNumber(
  store: StreamStore,
  ref: StreamRef,
  message: NumberedMessage,
  { mayStart }: Readonly<{ mayStart: boolean }>,
): Promise<'erased' | 'passed' | 'taken'> {
  const { number } = message;
  const { result } = await store.transact(ref, async (transaction) => {
    const { state = newStreamState(1), nowMs } = await transaction.read();
    const [first] = withInline(state, await transaction.held(number, 1), number, 1);
    const held = first?.number === number ? first : undefined;
    const outcome = outcomeWithoutErasure(state, message, held, mayStart);
    const change: Change =
      outcome === undefined ? planErasure(ref, state, message, held, nowMs) : { fields: {} };
    // A stream keeps its last error after it has moved on.
    const { lastError } = state;
    const dropsError =
      lastError?.number === number &&
      lastError.text !== '' &&
      (outcome === undefined || number <= state.last);
    if (outcome === undefined || dropsError) {
      const { fields, ...writes } = change;
      const error = dropsError && { lastError: { ...lastError, text: '' } };
      const patch = { ...fields, ...error, commit: randomUUID() };
      transaction.commit(state, removeInline(state, { ...writes, patch }));
    }
    return { outcome: outcome ?? 'erased', state };
  });
  const { outcome, state } = result;
  return outcome === 'erased' || (await wasErased(store, ref, state, message)) ? 'erased' : outcome;
}

/** Whether the stream has erased this message, and so acknowledges every copy of it. */
export async function wasErased(
  store: StreamStore,
  ref: StreamRef,
  state: StreamState,
  message: NumberedMessage & Readonly<{ identity?: string | undefined }>,
): Promise<boolean> {
  if (state.erased === undefined || !matchesEpoch(state.epoch, message)) return false;
  if (isErasedCopy(state, message)) return true;
  return message.number <= state.last && hasReceipt(store, ref, state, erasureReceipts(message));
}

/** Returns undefined if the number must be erased now. */
function outcomeWithoutErasure(
  state: StreamState,
  message: NumberedMessage,
  held: HeldMessage | undefined,
  mayStart: boolean,
): Erasure | undefined {
  const { number, hash } = message;
  if (!matchesEpoch(state.epoch, message)) return 'taken';
  if (held?.hash === hash) return undefined;
  if (isErasedCopy(state, message)) return 'erased';
  // A stream that has not started may still turn out to start at 0.
  const isAhead = number > state.last || (number === 0 && state.last === 0 && isUnstarted(state));
  if (!isAhead) {
    if (processedMessageHash(state, number) === hash) return 'passed';
    if (isSkipped(state, number)) return mayBeInMergedRange(state, number) ? 'taken' : 'passed';
    return isUnstarted(state) || (number === 0 && beganAfterZero(state)) ? 'passed' : 'taken';
  }
  const startedHash = startedMessageHash(state, number);
  if (held !== undefined || (startedHash ?? hash) !== hash) return 'taken';
  if (startedHash === undefined && erasedAt(state, number) !== undefined) return 'taken';
  return isUnstarted(state) && !mayStart ? 'passed' : undefined;
}

function planErasure(
  ref: StreamRef,
  state: StreamState,
  { number, hash, epoch }: NumberedMessage,
  held: HeldMessage | undefined,
  nowMs: number,
): Change {
  const isLeased = state.lease !== null && number <= Math.max(state.lease.to, state.extension?.to ?? 0);
  if (isLeased && hasLiveLease(state, nowMs))
    throw new TransientError('STREAM_BUSY', 'A process may be running this message. Try again soon.');
  const heldCount = state.held - (held === undefined ? 0 : 1);
  const fields: StreamFields = {
    erased: withErased(state, { number, hash, identity: held?.identity }),
    held: heldCount,
    ...(heldCount === 0 && NO_GAP),
    ...(state.epoch === null && epoch !== undefined && { epoch }),
    // The holder of an expired lease could otherwise still record its batch, and hold the message again.
    ...(isLeased && { lease: null, ...takeoverFields(state), readyAt: nowMs }),
  };
  const remove = held === undefined ? [] : [number];
  const nextState = applyPatch(state, fields, nowMs);
  if (number > state.last + 1 || nextState.lease !== null) {
    if ((fields.erased?.length ?? 0) > MAX_ERASED_NUMBERS && erasedAt(state, number) === undefined)
      throw tooManyErasedError(ref, state);
    return { fields, remove };
  }
  // Only the consumer knows where its stream starts, so a sweep or a delivery passes the number.
  if (isUnstarted(state) || number <= state.last) return { fields: { ...fields, readyAt: nowMs }, remove };
  const passFields = { ...fields, ...skipToFields(nextState, number), readyAt: nowMs };
  const moved = moveErasedToReceipts(applyPatch(state, passFields, nowMs), []);
  return { fields: { ...passFields, ...moved.fields }, remove, receiptPages: moved.receiptPages };
}

const tooManyErasedError = ({ consumer, key }: StreamRef, { last }: StreamState): PermanentError =>
  new PermanentError(
    'TOO_MANY_ERASED',
    `Cannot erase another message of sequenceKey ${identifierHash(key)} at ${consumer}, because ${MAX_ERASED_NUMBERS} erased numbers already wait for number ${last + 1}. Let the stream continue, or skip that number. Then erase again.`,
  );
