/** `pubsub-guarantees/policies/firestore`: the Firestore store of newest wins. */
export { firestoreLatest } from './latest/firestore.ts';
