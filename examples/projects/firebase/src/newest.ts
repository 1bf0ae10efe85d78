import type { Firestore } from 'firebase-admin/firestore';
import { latest } from 'pubsub-guarantees/policies';
import { firestoreLatest } from 'pubsub-guarantees/policies/firestore';
import { cloudEventOf } from 'pubsub-guarantees/receive';

export const newestChange = (firestore: Firestore) =>
  latest(firestoreLatest(firestore), {
    key: (message) => cloudEventOf(message).subject, // The document's path.
    version: (message) => cloudEventOf(message).time, // A delete has no new update time.
  });
