/** `pubsub-guarantees/policies`: middleware that a consumer enables without any change to its publishers. */
export type { Selector } from './selector.ts';
export { type LatestOptions, latest } from './latest.ts';
export { memoryLatest } from './latest/memory.ts';
export type { LatestStore } from './latest/store.ts';
export { type BatchHandler, batched, type BatchMessage, type BatchOptions } from './batched.ts';
export { debounce, type DebounceOptions } from './debounce.ts';
export { expire, type ExpireOptions } from './expire.ts';
export { select, type SelectOptions, type Selectors } from './select.ts';
export { throttle, type ThrottleOptions } from './throttle.ts';
export { memoryThrottle } from './throttle/memory.ts';
export type { ThrottleStore } from './throttle/store.ts';
