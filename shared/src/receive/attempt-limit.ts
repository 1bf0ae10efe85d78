/** Tracks how many deliveries a subscription's dead-letter policy allows. */
import type { Clock } from '../core/clock.ts';

/** The lowest limit that Pub/Sub accepts, and its default. */
export const MIN_DELIVERY_ATTEMPTS = 5;
const REFRESH_INTERVAL_MS = 60_000;

/**
 * Returns a function that reports the last known limit, and refreshes it in the background. The limit is Pub/Sub's
 * minimum until the first read ends. `assumedLimit` applies if no read succeeds, as happens without the permission
 * `pubsub.subscriptions.get`.
 */
export function attemptLimit(
  clock: Clock,
  readLimit: () => Promise<number | null | undefined>,
  assumedLimit: number,
): () => number {
  let limit: number | undefined;
  let lastReadMs = -Infinity;
  return () => {
    if (clock.monotonic() - lastReadMs >= REFRESH_INTERVAL_MS) {
      lastReadMs = clock.monotonic();
      readLimit().then(
        (policyLimit) => (limit = policyLimit || MIN_DELIVERY_ATTEMPTS),
        () => (limit ??= assumedLimit),
      );
    }
    return limit ?? MIN_DELIVERY_ATTEMPTS;
  };
}
