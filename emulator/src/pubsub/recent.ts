/**
 * Keeps the most recently finished deliveries for inspection, because Pub/Sub itself discards acknowledged messages. It
 * holds at most 200 deliveries and 4 MB of messages, and drops the oldest.
 */
import type { PubsubMessage } from './wire.ts';

export type Ended = Readonly<{
  /** The subscription's full resource name. */
  subscription: string;
  message: PubsubMessage;
  publishTimeMs: number;
  /** When the delivery finished, in milliseconds since the epoch on the server's clock. */
  endedMs: number;
  how: 'acknowledged' | 'dead-lettered';
  by: 'stream' | 'pull' | 'push';
  /** The number of failed deliveries before the final delivery. */
  failures: number;
}>;

/** Totals over a subscription's finished messages: the number of acks and the number of failed deliveries. */
export type Totals = Readonly<{ acks: number; failures: number }>;

export type Recent = Readonly<{
  totals(subscription: string): Totals;
  add(ended: Ended, bytes: number): void;
  /** Returns the deliveries, newest first. */
  all(): readonly Ended[];
  clear(): void;
}>;

const MOST = 200;
const MOST_BYTES = 4_000_000;

export function recent(): Recent {
  let kept: { readonly ended: Ended; readonly bytes: number }[] = [];
  let total = 0;
  const counted = new Map<string, Totals>();
  const totals = (subscription: string): Totals => counted.get(subscription) ?? { acks: 0, failures: 0 };
  return {
    totals,
    add(ended, bytes) {
      const { acks, failures } = totals(ended.subscription);
      counted.set(ended.subscription, {
        acks: acks + Number(ended.how === 'acknowledged'),
        failures: failures + ended.failures,
      });
      kept.push({ ended, bytes });
      total += bytes;
      // Always keep the newest delivery, even if it exceeds the size limit.
      while (kept.length > MOST || (total > MOST_BYTES && kept.length > 1)) total -= kept.shift()?.bytes ?? 0;
    },
    all: () => kept.map(({ ended }) => ended).toReversed(),
    clear() {
      counted.clear();
      kept = [];
      total = 0;
    },
  };
}
