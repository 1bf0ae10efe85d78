/** The deprecated `sweep(signal)` of `pubsub-guarantees/payload/firestore`. */
import type { Firestore } from '@google-cloud/firestore';
import * as current from '../payload/firestore/index.ts';
import { addSignalSweep, type WithSignalSweep } from './payload-sweep.ts';

/** Creates the payload store in Firestore. You own `firestore` and close it. Throws ConfigError `INVALID_OPTION`. */
export function firestorePayloads(
  firestore: Firestore,
  options?: current.FirestorePayloadsOptions,
): WithSignalSweep & ReturnType<typeof current.firestorePayloads> {
  return addSignalSweep(current.firestorePayloads(firestore, options));
}
