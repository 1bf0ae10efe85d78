/** Deprecated names of `pubsub-guarantees/order/firestore`. */
export {
  /** @deprecated Use `firestoreStreams`. */
  firestoreStreams as firestoreOrder,
  /** @deprecated Use `FirestoreStreamsOptions`. */
  type FirestoreStreamsOptions as FirestoreOrderOptions,
} from '../order/firestore/index.ts';
