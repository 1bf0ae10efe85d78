/** `pubsub-guarantees/schedules/firestore`: the current API and its deprecated aliases. */
export * from '../../schedules/firestore/index.ts';
export { firestoreLedger, type FirestoreLedgerOptions } from '../../legacy/firestore-schedules.ts';
