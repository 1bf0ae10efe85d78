/** `pubsub-guarantees/payload/firestore`: the current API and its deprecated aliases. */
export * from '../payload/firestore.ts';
