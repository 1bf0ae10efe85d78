/** `pubsub-guarantees/dedup/firestore`: the current API and its deprecated aliases. */
export * from '../dedup/firestore.ts';
