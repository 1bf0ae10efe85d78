/** Caches the counts in the menu, so that a slow or failing store neither holds up a page nor gets a read per request. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Attention } from 'pubsub-guarantees/internal/attention';

/** Measured from the start of a read, which runs beside the page's own reads. */
const MAX_WAIT_MS = 250;
/** Counts older than this are not shown, even while a new read is late. */
const MAX_STALE_MS = 60_000;

export type MenuCounts = Readonly<{
  /** Starts a read if the counts have expired, and waits for it for a short time. Never rejects. */
  refresh(): Promise<unknown>;
  latest(): Attention;
  /** Makes the next `refresh` read again. */
  expire(): void;
}>;

export function menuCounts(readCounts: () => Promise<Attention>, maxAgeMs: number): MenuCounts {
  let cachedCounts = { counts: {} as Attention, readAt: 0 };
  let freshUntil = 0;
  /** Set while a read is in flight. Settles when the read does, or after `MAX_WAIT_MS`. */
  let pendingRead: Promise<unknown> | undefined;
  const reloadCounts = async (): Promise<void> => {
    freshUntil = performance.now() + maxAgeMs;
    cachedCounts = { counts: await readCounts().catch(() => ({})), readAt: performance.now() };
    pendingRead = undefined;
  };
  return {
    async refresh() {
      if (performance.now() >= freshUntil) pendingRead ??= Promise.race([reloadCounts(), sleep(MAX_WAIT_MS)]);
      return pendingRead;
    },
    latest: () => (performance.now() - cachedCounts.readAt < MAX_STALE_MS ? cachedCounts.counts : {}),
    expire() {
      freshUntil = 0;
    },
  };
}
