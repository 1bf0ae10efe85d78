/** The deprecated `troubled` method of `pubsub-guarantees/outbox/firestore`. */
import type { Firestore } from '@google-cloud/firestore';
import * as current from '../outbox/firestore/index.ts';
import { addTroubled, type WithTroubled } from './troubled.ts';

/** Creates the outbox store in Firestore. You own `firestore` and close it. Throws ConfigError `INVALID_OPTION`. */
export function firestoreOutbox(
  firestore: Firestore,
  options?: current.FirestoreOutboxOptions,
): ReturnType<typeof current.firestoreOutbox> & WithTroubled {
  return addTroubled(current.firestoreOutbox(firestore, options));
}
