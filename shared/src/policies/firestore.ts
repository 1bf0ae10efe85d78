/** `pubsub-guarantees/policies/firestore`: the Firestore stores of `latest` and `throttle`. */
export { firestoreLatest } from './latest/firestore.ts';
export { firestoreThrottle } from './throttle/firestore.ts';
