/** The relay's pure decisions: whether a stream is available, which row is next, and how to record a failure. */
import { pauseAfter } from '../async/backoff.ts';
import { codeOf, PermanentError, textOf } from '../core/errors.ts';
import { askedPauseOf } from '../core/outcome.ts';
import type { RowFailure, StreamRow, StreamState, StreamView, StreamWrite } from './outbox-store.ts';

export const UNKNOWN: StreamState = {
  sent: 0,
  owner: undefined,
  untilMs: 0,
  attempts: 0,
  nextTryMs: 0,
  blocked: undefined,
};

export type Availability = 'free' | 'busy' | 'waiting' | 'blocked';

/** Uses only the store's clock. An expired lease is ignored, because its owner stops before the expiry. */
export function availabilityOf({ state = UNKNOWN, nowMs }: StreamView): Availability {
  if (state.blocked !== undefined) return 'blocked';
  if (state.owner !== undefined && state.untilMs > nowMs) return 'busy';
  return state.nextTryMs > nowMs ? 'waiting' : 'free';
}

/**
 * `missing` means that an earlier pending row was deleted by hand. Continuing would silently leave consumers a
 * permanent gap.
 */
export function next({ place, isSent }: StreamRow, sent: number): 'publish' | 'skip' | 'missing' {
  if (isSent) return 'skip';
  return place.after > sent ? 'missing' : 'publish';
}

export type Pauses = Readonly<{ retryMinMs: number; retryMaxMs: number }>;

/** The backoff after `attempts` consecutive failures. */
export function pauseOf(attempts: number, error: unknown, { retryMinMs, retryMaxMs }: Pauses): number {
  return Math.max(pauseAfter(attempts, { minMs: retryMinMs, maxMs: retryMaxMs }), askedPauseOf(error));
}

/** With the default backoff, a row has then failed for at least 15 seconds. Fewer failures need no operator. */
const STALLED_ATTEMPTS = 5;

/** The `event` field of the warning about a row that will be retried. */
export const stallEvent = (attempts: number): Readonly<{ event?: string }> =>
  attempts >= STALLED_ATTEMPTS ? { event: 'outbox_stalled' } : {};

/** Longest text of an error that is stored. */
const TEXT_CHARACTERS = 1_000;

/** Returns undefined for a temporary failure. */
export function permanentFailureOf(number: number, error: unknown): RowFailure | undefined {
  if (!(error instanceof PermanentError)) return undefined;
  return { number, code: codeOf(error), text: textOf(error).slice(0, TEXT_CHARACTERS) };
}

/** Returns the write that releases a stream. `sent` is its last published number, and `failure` is the next row's. */
export function released(
  before: StreamState,
  sent: number,
  failure: Readonly<{ number: number; error: unknown }> | undefined,
  nowMs: number,
  pauses: Pauses,
): StreamWrite {
  const free = { sent, owner: undefined, leaseMs: 0, parkedMs: before.parkedMs };
  if (failure === undefined) return { ...free, attempts: 0, nextTryMs: 0, blocked: undefined };
  const blocked = permanentFailureOf(failure.number, failure.error);
  const attempts = (sent > before.sent ? 0 : before.attempts) + 1;
  const pauseMs = blocked === undefined ? pauseOf(attempts, failure.error, pauses) : 0;
  return { ...free, attempts, nextTryMs: pauseMs === 0 ? 0 : nowMs + pauseMs, blocked };
}
