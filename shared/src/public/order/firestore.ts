/** `pubsub-guarantees/order/firestore`: the current API and its deprecated aliases. */
export * from '../../order/firestore/index.ts';
export { firestoreOrder, type FirestoreOrderOptions } from '../../legacy/firestore-order.ts';
