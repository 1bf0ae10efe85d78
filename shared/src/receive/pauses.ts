/**
 * Computes the backoff before a failed message is nacked. Without a retry policy, Pub/Sub redelivers immediately, so
 * a handler that fails fast would run hundreds of times a second.
 *
 * Failure counts are kept in memory per message, and reset on success. If too many messages fail, the oldest count is
 * dropped.
 */
import { pauseAfter } from '../async/backoff.ts';
import { codeOf, refused } from '../core/errors.ts';
import { askedPauseMs, type Outcome } from '../core/outcome.ts';
import { type RetryPauses, retryPauses } from '../core/options.ts';

export type Pauses = Readonly<{
  /** Records a failure and returns the backoff in milliseconds, at most `longestMs`. */
  failed(messageId: string, outcome: Failed, longestMs: number): number;
  /** How many consecutive times the handler has returned no outcome for this message. */
  noOutcomes(messageId: string): number;
  /** The message is done. */
  forget(messageId: string): void;
}>;

export type Failed = Exclude<Outcome, { kind: 'ack' }>;
type Known = Readonly<{ failures: number; noOutcomes: number }>;

const MIN = '100ms';
const MAX = '60s';
/** About 100 bytes each. */
const MOST_KNOWN = 10_000;

/** `roomMs` is how long the client can keep a message after its handler's timeout. Throws ConfigError. */
export function growingPauses(retry: RetryPauses, roomMs: number): Pauses {
  const { minMs, maxMs } = retryPauses(retry, MIN, MAX);
  if (retry.max !== undefined && maxMs > roomMs) {
    throw refused('retry.max', retry.max, `at most maxExtension minus handlerTimeout (${roomMs} ms)`);
  }
  const known = new Map<string, Known>();
  return {
    failed(messageId, outcome, longestMs) {
      const { failures, noOutcomes } = known.get(messageId) ?? { failures: 0, noOutcomes: 0 };
      known.delete(messageId);
      const isNone = codeOf(outcome.error) === 'NO_OUTCOME';
      known.set(messageId, { failures: failures + 1, noOutcomes: isNone ? noOutcomes + 1 : 0 });
      for (const oldest of known.keys()) {
        if (known.size <= MOST_KNOWN) break;
        known.delete(oldest);
      }
      const grown = pauseAfter(failures + 1, { minMs, maxMs });
      return Math.max(0, Math.min(Math.max(grown, askedPauseMs(outcome)), longestMs));
    },
    noOutcomes: (messageId) => known.get(messageId)?.noOutcomes ?? 0,
    forget: (messageId) => void known.delete(messageId),
  };
}
