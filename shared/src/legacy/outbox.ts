/** Deprecated root exports for publishing the rows of an outbox or an inbox. */
import type { InboxStore } from '../inbox/store.ts';
import type { Duration } from '../core/duration.ts';
import { type Log, silent } from '../core/log.ts';
import { isObject } from '../core/options.ts';
import type { GapRepair } from '../order/stream/gap-repair.ts';
import * as memory from '../outbox/memory/index.ts';
import type * as stores from '../outbox/outbox-store.ts';
import type { PassContext } from '../outbox/pass-work.ts';
import * as current from '../outbox/relay.ts';
import type { Publisher } from '../publish/publisher.ts';
import { addTroubled, type WithTroubled } from './troubled.ts';

type Inbox = Pick<InboxStore<unknown>, 'outbox'>;

/** @deprecated Import it from `pubsub-guarantees/outbox`. */
export type RelayStore = stores.RelayStore & WithTroubled;

/** @deprecated Import it from `pubsub-guarantees/outbox`. */
export type OutboxStore<Tx> = stores.OutboxStore<Tx> & WithTroubled;

/** @deprecated Import it from `pubsub-guarantees/testing`. */
export type MemoryOutbox = memory.MemoryOutbox & WithTroubled;

/** @deprecated Import it from `pubsub-guarantees/testing`. */
export function memoryOutbox(options?: Parameters<typeof memory.memoryOutbox>[0]): MemoryOutbox {
  return addTroubled(memory.memoryOutbox(options));
}

/** @deprecated Import it from `pubsub-guarantees/outbox`, where the backoff is `retry: { min, max }`. */
export type RelayOptions = current.RelayOptions &
  Readonly<{ retryMin?: Duration; retryMax?: Duration; inbox?: Inbox }>;

/** @deprecated Use `OutboxSwept` from `pubsub-guarantees/outbox`. */
export type PassResult = Readonly<{
  pending: number;
  published: number;
  failed: number;
  halted: number;
  isWhole: boolean;
}>;

/** @deprecated Import it from `pubsub-guarantees/outbox`, where `pass` is `sweep`. */
export type Relay = current.Relay &
  WithTroubled &
  Readonly<{ pass(context: PassContext): Promise<PassResult> }>;

/** @deprecated Import it from `pubsub-guarantees/outbox`. */
export function relay(store: stores.RelayStore, publisher: Publisher, options: RelayOptions = {}): Relay {
  isObject('options', options);
  const { retryMin: min, retryMax: max, inbox, ...rest } = options;
  const settings = {
    retry: { ...(min !== undefined && { min }), ...(max !== undefined && { max }) },
    ...rest,
  };
  const outboxRelay = current.relay(store, publisher, settings);
  // The inbox may keep its rows in another store. If it is the same one, leases keep the two relays apart.
  const inboxRelay = inbox && current.relay(inbox.outbox, publisher, settings);
  return addTroubled({
    ...outboxRelay,
    async pass(context: PassContext) {
      const { due, done, failed, blocked, isWhole } = await outboxRelay.sweep(context);
      const inboxResult = await inboxRelay?.sweep(context);
      return {
        pending: due,
        published: done + (inboxResult?.done ?? 0),
        failed: failed + (inboxResult?.failed ?? 0),
        halted: blocked,
        isWhole,
      };
    },
    async run(signal: AbortSignal) {
      await Promise.all([outboxRelay.run(signal), inboxRelay?.run(signal)]);
    },
  });
}

/** @deprecated Use `relay(store, publisher).repair` from `pubsub-guarantees/outbox`. */
export function gapRepair(store: stores.RelayStore, publisher: Publisher, options?: RelayOptions): GapRepair {
  return relay(store, publisher, options).repair;
}

/** @deprecated Use `RelayOptions` from `pubsub-guarantees/outbox`. */
export type PublishPendingOptions = Readonly<{
  /** Ignored: a row is left to its writer until the writer's lease or backoff ends. */
  olderThan?: Duration;
  pageSize?: number;
  /** Ignored: one call handles every row that is due. */
  limit?: number;
  /** Ignored: every call starts with the oldest row that is due. */
  after?: string;
  log?: Log;
  signal?: AbortSignal;
}>;

/** @deprecated Use `OutboxSwept` from `pubsub-guarantees/outbox`. */
export type PublishPendingResult = Readonly<{
  published: number;
  failed: number;
  /** Rows that were due and were not published. The messages of one delivery count as one row. */
  left: number;
  /** Always absent. */
  cursor?: string;
}>;

/** @deprecated Use `relay(inbox.outbox, publisher).sweep(context)` from `pubsub-guarantees/outbox`. */
export async function publishPending(
  store: Inbox,
  publisher: Publisher,
  options: PublishPendingOptions = {},
): Promise<PublishPendingResult> {
  isObject('store', store);
  isObject('options', options);
  const { pageSize, log = silent, signal = new AbortController().signal } = options;
  const settings = { log, ...(pageSize !== undefined && { pageSize }) };
  const { due, done, failed } = await current.relay(store.outbox, publisher, settings).sweep({ signal });
  return { published: done, failed, left: Math.max(0, due - done - failed) };
}
