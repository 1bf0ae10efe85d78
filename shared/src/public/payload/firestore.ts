/** `pubsub-guarantees/payload/firestore`: the current API and its deprecated aliases. */
export * from '../../payload/firestore/index.ts';
export { firestorePayloads } from '../../legacy/firestore-payload.ts';
