/**
 * Keeps pushes away from a local program that is not running. The messages wait in their subscriptions, so they use no
 * delivery attempt and get no backoff. A hold covers every endpoint with the origin of its URL.
 */
import { setTimeout as wait } from 'node:timers/promises';

/** The push consumer of one subscription. */
type Pusher = Readonly<{ origin: string; inFlight(): number; resume(): void }>;

export type PushHolds = Readonly<{
  /** Stops new pushes at once. Resolves when the pushes in flight have their responses, or after three seconds. */
  hold(url: string): Promise<void>;
  release(url: string): void;
  isHeld(url: string): boolean;
  /** Returns a function that removes the pusher. */
  register(pusher: Pusher): () => void;
}>;

const POLL_INTERVAL_MS = 10;
const MAX_POLLS = 300;

export function createPushHolds(): PushHolds {
  const heldOrigins = new Set<string>();
  const pushers = new Set<Pusher>();
  const originOf = (url: string): string => new URL(url).origin;
  const pushersTo = (url: string): Pusher[] => [...pushers].filter(({ origin }) => origin === originOf(url));
  return {
    async hold(url) {
      heldOrigins.add(originOf(url));
      for (let poll = 0; poll < MAX_POLLS && pushersTo(url).some((each) => each.inFlight() > 0); poll += 1)
        await wait(POLL_INTERVAL_MS);
    },
    release(url) {
      if (heldOrigins.delete(originOf(url))) for (const pusher of pushersTo(url)) pusher.resume();
    },
    isHeld: (url) => heldOrigins.size > 0 && heldOrigins.has(originOf(url)),
    register(pusher) {
      pushers.add(pusher);
      return () => void pushers.delete(pusher);
    },
  };
}
