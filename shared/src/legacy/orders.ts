/** Deprecated root exports for inspecting and unblocking the ordered streams of one consumer. */
import type { Log } from '../core/log.ts';
import { isObject, oneOf, text } from '../core/options.ts';
import type * as admin from '../order/admin.ts';
import { orderedDelivery } from '../order/in-order.ts';
import type { StreamOptions } from '../order/stream/options.ts';
import type { OrderStore } from './order.ts';

/** @deprecated Import it from `pubsub-guarantees/order`, where `ready` is `due` and `halted` is `blocked`. */
export type ListedState = 'any' | 'ready' | 'waiting' | 'halted';

/** @deprecated Use `StreamStatus` from `pubsub-guarantees/order`. */
export type StreamState = Exclude<admin.StreamStatus, 'blocked' | 'due'> | 'halted' | 'ready';

/** @deprecated Import it from `pubsub-guarantees/order`, where `state` is `status`. */
export type StreamView = Omit<admin.StreamView, 'status' | 'source' | 'held'> &
  Readonly<{ state: StreamState }>;

/** @deprecated Import it from `pubsub-guarantees/order`, where `state` is `status`. */
export type StreamDetails = StreamView &
  Pick<admin.StreamDetails, 'held' | 'firstHeld' | 'gap' | 'leaseOwner'>;

/** @deprecated Import it from `pubsub-guarantees/order`. */
export type StreamListOptions = Omit<admin.StreamListOptions, 'state'> & Readonly<{ state?: ListedState }>;

/** @deprecated Use `StreamListing` from `pubsub-guarantees/order`. */
export type StreamPage = Readonly<{
  streams: readonly StreamView[];
  unreadable: readonly Readonly<{ key: string; error: unknown }>[];
  nextPageToken?: string;
}>;

/** @deprecated Use `StreamOptions` from `pubsub-guarantees/order`. */
export type OrdersOptions = Pick<StreamOptions, 'deadLetters' | 'payloads' | 'clock'> &
  Readonly<{ consumer: string; start?: number; log?: Log }>;

/** @deprecated Use `StreamOperations` from `pubsub-guarantees/order`. */
export type Orders = Readonly<{
  inspect(key: string): Promise<StreamDetails | undefined>;
  list(options?: StreamListOptions): Promise<StreamPage>;
  resume(key: string): Promise<boolean>;
  skip(key: string, number: number): Promise<boolean>;
}>;

const CURRENT_STATE_NAMES = { any: 'any', ready: 'due', waiting: 'waiting', halted: 'blocked' } as const;

function toView({ status, source: _source, held: _held, ...view }: admin.StreamView): StreamView {
  if (status === 'blocked') return { ...view, state: 'halted' };
  return { ...view, state: status === 'due' ? 'ready' : status };
}

/** @deprecated Use the methods of `orderedDelivery(store, { streamScope: 'consumer' })` from `pubsub-guarantees/order`. */
export function orders(store: OrderStore, options: OrdersOptions): Orders {
  isObject('options', options);
  const { consumer, start, deadLetters, payloads, clock } = options;
  text('consumer', consumer);
  const settings = { start, deadLetters, payloads, clock, streamScope: 'consumer' } as StreamOptions;
  const streams = orderedDelivery(store, settings);
  return {
    async inspect(key) {
      const details = await streams.inspect({ consumer, key });
      if (details === undefined) return undefined;
      const { counted = details.held, ...rest } = details;
      return { ...toView(rest), held: counted };
    },
    async list({ state = 'any', ...paging } = {}) {
      oneOf(...Object.keys(CURRENT_STATE_NAMES))('state', state);
      const page = await streams.list(consumer, { ...paging, state: CURRENT_STATE_NAMES[state] });
      // The other methods cannot address a stream that belongs to one subscription.
      return {
        ...page,
        streams: page.streams.filter(({ source }) => source === '').map(toView),
        unreadable: page.unreadable.map(({ key, error }) => ({ key, error })),
      };
    },
    resume: (key) => streams.resume({ consumer, key }),
    skip: (key, number) => streams.skip({ consumer, key }, number),
  };
}
