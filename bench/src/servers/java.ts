/** Finds Google's Pub/Sub and Firestore emulators, which need Java. */
import { type FoundOfficial, findOfficial } from 'pubsub-guarantees-emulator/official';

export type JavaEmulators = FoundOfficial;

/** Prints what is missing and returns undefined if the emulators cannot run. */
export function officialEmulators(print: (line: string) => void): JavaEmulators | undefined {
  const found = findOfficial();
  if (found.ok) return found;
  print(`skipped: ${found.missing}`);
  return undefined;
}
