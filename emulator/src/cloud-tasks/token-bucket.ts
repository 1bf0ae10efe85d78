/**
 * A queue's rate limiter: a token bucket that starts full. The caller supplies the time, so it works with a movable
 * clock.
 */

export type TokenBucket = Readonly<{
  /** Takes a token and returns 0. If the bucket is empty, returns the milliseconds until the next token. */
  take(now: number): number;
  /** Changes the rate and size. Existing tokens are kept, up to the new size. */
  resize(perSecond: number, size: number, now: number): void;
}>;

/** The tolerance for rounding errors from many small refills. */
const EPSILON = 1e-9;

export function createTokenBucket(rate: number, burst: number, startMs: number): TokenBucket {
  let perSecond = rate;
  let size = burst;
  let tokens = size;
  let filledAt = startMs;
  const fill = (now: number): void => {
    // A clock that was set back must not empty the bucket.
    const elapsedMs = Math.max(now - filledAt, 0);
    tokens = Math.min(size, tokens + (elapsedMs * perSecond) / 1000);
    filledAt = now;
  };
  return {
    resize(newRate, newBurst, now) {
      fill(now);
      perSecond = newRate;
      size = newBurst;
      tokens = Math.min(tokens, size);
    },
    take(now) {
      fill(now);
      if (tokens >= 1 - EPSILON) {
        tokens = Math.max(tokens - 1, 0);
        return 0;
      }
      return Math.max(Math.ceil(((1 - tokens) * 1000) / perSecond - EPSILON), 1);
    },
  };
}
