/** `pubsub-guarantees/order`: delivers numbered messages in order. The Firestore store is in `/order/firestore`. */
export type { StreamListing, StreamListOptions, StreamName, StreamOperations } from './admin.ts';
export { type OrderedDelivery, orderedDelivery } from './in-order.ts';
export type { CounterStart, GapOptions, RetryOptions, StreamOptions } from './stream/options.ts';
export type { ListedState, StreamAdmin, StreamRef, StreamStore } from './stream/stream-store.ts';
export type { StreamDetails, StreamStatus, StreamView } from './admin.ts';
export type { StreamSweep } from './sweep/sweep.ts';
export type { StreamWake, Woken } from './wake.ts';
export {
  readWake,
  type WakeCall,
  type WakeStream,
  type WakeTasks,
  wakeTasks,
  type WakeTasksOptions,
} from './wake.ts';
