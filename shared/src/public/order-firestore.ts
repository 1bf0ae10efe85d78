/** `pubsub-guarantees/order/firestore`: the current API and its deprecated aliases. */
export * from '../order/firestore.ts';
