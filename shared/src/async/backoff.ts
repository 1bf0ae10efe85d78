/** Exponential backoff, shared by everything that retries. */
import { type Clock, sleep } from '../core/clock.ts';
import { isRehearsedOutage } from '../google/rehearsed-outage.ts';

export type BackoffRange = Readonly<{ minMs: number; maxMs: number }>;

/** After this many doublings, any delay exceeds every maximum. */
const MAX_DOUBLINGS = 60;

/** The delay after `failures` consecutive failures. It starts at `minMs` and doubles up to `maxMs`. */
export const exponentialBackoffMs = (failures: number, { minMs, maxMs }: BackoffRange): number =>
  Math.min(maxMs, minMs * 2 ** Math.min(Math.max(failures - 1, 0), MAX_DOUBLINGS));

export type TransientRetryLimits = Readonly<{
  /** The monotonic time after which no further attempt starts. */
  until: number;
  signal: AbortSignal | undefined;
  /** Whether a retry can help. */
  isMomentary: (error: unknown) => boolean;
  /** 0 to 1, like Math.random. */
  random: () => number;
}>;

const RETRY_BACKOFF: BackoffRange = { minMs: 200, maxMs: 5_000 };

/**
 * Retries temporary failures with backoff while time remains, so that a brief overload does not cost the message a
 * delivery attempt. Calls at least once, and rejects with the last error.
 */
export async function retryTransient<Value>(
  clock: Clock,
  { until, signal, isMomentary, random }: TransientRetryLimits,
  call: () => Promise<Value>,
): Promise<Value> {
  for (let failures = 1; ; failures += 1) {
    try {
      return await call();
    } catch (error) {
      // 50% jitter, so that callers that failed together do not retry together.
      const delayMs = exponentialBackoffMs(failures, RETRY_BACKOFF) * (0.5 + random() / 2);
      if (!isMomentary(error) || isRehearsedOutage(error) || clock.monotonic() + delayMs > until) throw error;
      await sleep(clock, delayMs, signal);
      if (signal?.aborted === true) throw error;
    }
  }
}
