/** `pubsub-guarantees/outbox/firestore`: the current API and its deprecated aliases. */
export * from '../../outbox/firestore/index.ts';
export { firestoreOutbox } from '../../legacy/firestore-outbox.ts';
