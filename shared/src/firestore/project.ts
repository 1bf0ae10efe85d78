/** Reads a Firestore client's project ID, which its types do not expose. */
import type { Firestore } from '@google-cloud/firestore';

type ClientWithProjectId = Readonly<{ projectId: string }>;

/** Throws if the client was created without a project ID and has not sent a request yet. */
export const projectOf = (firestore: Firestore): string =>
  (firestore as unknown as ClientWithProjectId).projectId;

/** Like `projectOf`, but returns undefined instead of throwing. */
export function tryProjectOf(firestore: Firestore): string | undefined {
  try {
    return projectOf(firestore);
  } catch {
    return undefined;
  }
}
