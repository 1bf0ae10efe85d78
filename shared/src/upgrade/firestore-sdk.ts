import { FieldPath, FieldValue, Timestamp } from '@google-cloud/firestore';
import type { FirestoreSdk } from '../firestore/client-sdk.ts';

/** Only the `upgrade` command runs an upgrade, and it creates its client from the library's own copy of the package. */
export const LIBRARY_SDK: FirestoreSdk = { FieldPath, FieldValue, Timestamp };
