/**
 * A project can contain several copies of `@google-cloud/firestore`, often because firebase-admin installs its own. A
 * client rejects the timestamps, field paths and field transforms of another copy. Adapters therefore take these
 * classes from the caller's client instead of importing them.
 */
import type { FieldPath, FieldValue, Firestore, Timestamp } from '@google-cloud/firestore';
import { describedOptionError } from '../core/errors.ts';
import { preventFirestoreCredentialCrash } from '../google/client.ts';

/** The value classes of one copy of the package. */
export type FirestoreSdk = Readonly<{
  FieldPath: typeof FieldPath;
  FieldValue: typeof FieldValue;
  Timestamp: typeof Timestamp;
}>;

/** Throws ConfigError unless `client` is a server client for Firestore. */
export function sdkOf(client: Firestore): FirestoreSdk {
  // The package's `module.exports` is the client's class, with all other exports as its properties.
  const sdk = (client as Firestore | undefined)?.constructor as Partial<FirestoreSdk> | undefined;
  if (sdk?.FieldPath && sdk.FieldValue && sdk.Timestamp) return sdk as FirestoreSdk;
  throw describedOptionError(
    'firestore',
    'not a server client for Firestore',
    'new Firestore() from @google-cloud/firestore, or getFirestore() from firebase-admin/firestore',
  );
}

/** Returns the client, which from here on survives missing credentials. Throws like `sdkOf`. */
export function checkedFirestore(client: Firestore): Firestore {
  sdkOf(client);
  return preventFirestoreCredentialCrash(client);
}
