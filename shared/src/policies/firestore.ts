/** `pubsub-guarantees/policies/firestore`: the Firestore store of `latest`. */
export { firestoreLatest } from './latest/firestore.ts';
