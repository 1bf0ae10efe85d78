/**
 * A queue's rate limiter: a token bucket that starts full. The caller supplies the time, so it works with a movable
 * clock.
 */

export type TokenBucket = Readonly<{
  /** Takes a token and returns 0. If the bucket is empty, returns the milliseconds until the next token. */
  take(now: number): number;
  /** Changes the rate and size. Existing tokens are kept, up to the new size. */
  resize(tokensPerSecond: number, capacity: number, now: number): void;
}>;

/** The tolerance for rounding errors from many small refills. */
const EPSILON = 1e-9;

export function createTokenBucket(rate: number, burst: number, startMs: number): TokenBucket {
  let tokensPerSecond = rate;
  let capacity = burst;
  let tokens = capacity;
  let lastRefillMs = startMs;
  const refillTokens = (now: number): void => {
    // A clock that was set back must not empty the bucket.
    const elapsedMs = Math.max(now - lastRefillMs, 0);
    tokens = Math.min(capacity, tokens + (elapsedMs * tokensPerSecond) / 1000);
    lastRefillMs = now;
  };
  return {
    resize(newRate, newBurst, now) {
      refillTokens(now);
      tokensPerSecond = newRate;
      capacity = newBurst;
      tokens = Math.min(tokens, capacity);
    },
    take(now) {
      refillTokens(now);
      if (tokens >= 1 - EPSILON) {
        tokens = Math.max(tokens - 1, 0);
        return 0;
      }
      return Math.max(Math.ceil(((1 - tokens) * 1000) / tokensPerSecond - EPSILON), 1);
    },
  };
}
