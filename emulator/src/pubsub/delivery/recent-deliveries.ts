/**
 * Keeps the most recently finished deliveries for inspection, because Pub/Sub itself discards acknowledged messages. It
 * holds at most 200 deliveries and 4 MB of messages, and drops the oldest.
 */
import type { PubsubMessage } from '../wire.ts';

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
export type DeliveryTotals = Readonly<{ acks: number; failures: number }>;

export type RecentDeliveries = Readonly<{
  totals(subscription: string): DeliveryTotals;
  add(ended: Ended, bytes: number): void;
  /** Returns the deliveries, newest first. */
  all(): readonly Ended[];
  clear(): void;
}>;

const MAX_DELIVERIES = 200;
const MAX_BYTES = 4_000_000;

export function createRecentDeliveries(): RecentDeliveries {
  let entries: { readonly ended: Ended; readonly bytes: number }[] = [];
  let totalBytes = 0;
  const totalsBySubscription = new Map<string, DeliveryTotals>();
  const getTotals = (subscription: string): DeliveryTotals =>
    totalsBySubscription.get(subscription) ?? { acks: 0, failures: 0 };
  return {
    totals: getTotals,
    add(ended, bytes) {
      const { acks, failures } = getTotals(ended.subscription);
      totalsBySubscription.set(ended.subscription, {
        acks: acks + Number(ended.how === 'acknowledged'),
        failures: failures + ended.failures,
      });
      entries.push({ ended, bytes });
      totalBytes += bytes;
      // Always keep the newest delivery, even if it exceeds the size limit.
      while (entries.length > MAX_DELIVERIES || (totalBytes > MAX_BYTES && entries.length > 1))
        totalBytes -= entries.shift()?.bytes ?? 0;
    },
    all: () => entries.map(({ ended }) => ended).toReversed(),
    clear() {
      totalsBySubscription.clear();
      entries = [];
      totalBytes = 0;
    },
  };
}
