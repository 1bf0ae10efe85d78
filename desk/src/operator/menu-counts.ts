/** Caches the counts in the menu, so that a slow or failing store neither holds up a page nor gets a read per request. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Attention } from 'pubsub-guarantees/internal/desk';

/** Measured from the start of a read, which runs beside the page's own reads. */
const MAX_WAIT_MS = 250;

export type MenuCounts = Readonly<{
  /** Never rejects. If a read is late, resolves to the previous counts. */
  get(): Promise<Attention>;
  /** Makes the next `get` read again. */
  expire(): void;
}>;

export function menuCounts(read: () => Promise<Attention>, maxAgeMs: number): MenuCounts {
  let counts: Attention = {};
  let freshUntil = 0;
  /** Set while a read is in flight. Settles when the read does, or after `MAX_WAIT_MS`. */
  let waiting: Promise<unknown> | undefined;
  const refresh = async (): Promise<void> => {
    freshUntil = performance.now() + maxAgeMs;
    counts = await read().catch(() => ({}));
    waiting = undefined;
  };
  return {
    async get() {
      if (performance.now() >= freshUntil) waiting ??= Promise.race([refresh(), sleep(MAX_WAIT_MS)]);
      await waiting;
      return counts;
    },
    expire() {
      freshUntil = 0;
    },
  };
}
