/** `pubsub-guarantees/payload`: storage for large messages. The Firestore store is in `/payload/firestore`. */
export { lazyPayloads } from './lazy-payloads.ts';
export type { PayloadRef, PayloadStore, PayloadSweep } from './payload-store.ts';
