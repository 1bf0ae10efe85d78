/**
 * Tracks a subscription's idle time and whether it has expired. Activity means "open connections, active pulls, or
 * successful pushes" or a property change (https://cloud.google.com/pubsub/docs/create-subscription). It also includes
 * a subscriber "issuing operations on the subscription" (Subscription.expiration_policy in
 * google/pubsub/v1/pubsub.proto). Publishing to the topic, reading the configuration and failed pushes do not count.
 *
 * Expiration uses no timer, so running the clock until idle does not jump weeks ahead. Instead, activity records the
 * time, and callers check for expiry before they use the subscription.
 */
import { durationMs, type Subscription } from './wire.ts';

export type Expiration = Readonly<{
  /** Records activity now. Has no effect if the subscription has already expired. */
  used(): void;
  /** Sets the idle time from a saved state. */
  restore(idleMs: number): void;
  isOver(): boolean;
  /** Returns the milliseconds since the last activity, or undefined if the subscription never expires. */
  idleMs(): number | undefined;
}>;

/** `isConnected` reports whether a stream or pull is open, which counts as continuous activity. */
export function expiration(
  now: () => number,
  config: () => Subscription,
  isConnected: () => boolean,
): Expiration {
  let lastUsedMs = now();
  const idleTimeMs = (): number => (isConnected() ? 0 : now() - lastUsedMs);
  const hasExpired = (): boolean => {
    const ttl = config().expirationPolicy?.ttl;
    return ttl !== null && ttl !== undefined && idleTimeMs() >= durationMs(ttl);
  };
  return {
    used() {
      if (!hasExpired()) lastUsedMs = now();
    },
    restore(idleMs) {
      lastUsedMs = now() - idleMs;
    },
    isOver: hasExpired,
    idleMs: () => (config().expirationPolicy?.ttl ? idleTimeMs() : undefined),
  };
}
