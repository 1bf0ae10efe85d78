/**
 * Generates message IDs: increasing 19-digit decimal numbers. They must not repeat after a restart, because an external
 * store may have recorded them as handled.
 *
 * The first ID is the start time in seconds followed by nine random digits. The random part keeps IDs distinct if the
 * clock has the same time in every run.
 */
import { randomInt } from 'node:crypto';
import type { Clock } from '../time/clock.ts';

export type MessageIds = Readonly<{
  next(): string;
  /** Returns the ID that `next` would return, without consuming it. */
  upcoming(): string;
  /** Ensures that no future ID is lower than `id`. */
  startAt(id: string): void;
}>;

export function messageIds(clock: Clock): MessageIds {
  const startSeconds = BigInt(Math.floor(clock.now() / 1000));
  let nextId = startSeconds * 1_000_000_000n + BigInt(randomInt(1_000_000_000));
  return {
    next: () => String(nextId++),
    upcoming: () => String(nextId),
    startAt(id) {
      if (BigInt(id) > nextId) nextId = BigInt(id);
    },
  };
}
