/** The deprecated `troubled` method of outbox stores and relays. */
import type { OutboxFailures, RowFailure } from '../outbox/outbox-store.ts';
import type { StreamRef } from '../outbox/rows.ts';

/** @deprecated Use `OutboxFailures` from `pubsub-guarantees/outbox`, where `halted` is `blocked`. */
export type Troubled = Readonly<{
  streams: readonly Readonly<{ ref: StreamRef; halted: RowFailure; sent: number }>[];
  rows: OutboxFailures['rows'];
}>;

export type WithTroubled = Readonly<{
  /** @deprecated Use `listFailures`. */
  troubled(limit?: number): Promise<Troubled>;
}>;

/** Adds the method to `target` itself, so that the object keeps its identity. */
export function addTroubled<
  Target extends Readonly<{ listFailures(limit: number): Promise<OutboxFailures> }>,
>(target: Target): Target & WithTroubled {
  return Object.assign(target, {
    async troubled(limit = 100) {
      const { streams, rows } = await target.listFailures(limit);
      return { streams: streams.map(({ ref, blocked, sent }) => ({ ref, halted: blocked, sent })), rows };
    },
  });
}
