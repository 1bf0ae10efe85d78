/** Models Firestore's locks. A transaction locks the document that it reads, and other writers wait in order of arrival. */

/** Resolves with the function that releases the lock. */
export type LockDocument = (id: string) => Promise<() => void>;

export function documentLocks(): LockDocument {
  const lastReleaseById = new Map<string, Promise<void>>();
  return async (id) => {
    const previousRelease = lastReleaseById.get(id);
    const release = Promise.withResolvers<void>();
    lastReleaseById.set(id, release.promise);
    await previousRelease;
    return () => release.resolve();
  };
}
