/** `pubsub-guarantees`: the current API and its deprecated aliases. */
export * from '../index.ts';
export { jsonLog, type JsonLogOptions, outgoing } from '../legacy/core.ts';
export * from '../legacy/dedup.ts';
export * from '../legacy/delay.ts';
export * from '../legacy/local-clock.ts';
export * from '../legacy/moved.ts';
export * from '../legacy/order.ts';
export * from '../legacy/orders.ts';
export * from '../legacy/outbox.ts';
export * from '../legacy/payload.ts';
export * from '../legacy/receive.ts';
export type { PayloadSweep } from '../legacy/payload-sweep.ts';
export type { Troubled } from '../legacy/troubled.ts';
