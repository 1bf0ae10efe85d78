/**
 * Records a store's actual state, on the store's clock: which owner has the live claim on a key, and whether the key
 * was ever completed. The invariant checks compare this state with each handler's belief that it holds the lease.
 */
import type { Clock } from '#shared/core/clock.ts';
import type { ClaimDocuments, ClaimWrite, WriteResult } from '#shared/dedup/document-claims.ts';

export type Recorded = Readonly<{
  /** Returns the owner of the key's unexpired lease. */
  holderOf(key: string): string | undefined;
  /** Returns the owner of the claim that had this fencing token. */
  ownerOf(key: string, token: string): string | undefined;
  wasDone(key: string): boolean;
}>;

type Claim = { owner: string; sinceMs: number; leaseMs: number };

/**
 * Wraps a claim store to record its state. Apply fault injection outside this wrapper, so that it records only the
 * requests that reach the store.
 */
export function recorded(
  inner: ClaimDocuments,
  clock: Clock,
): Recorded & Readonly<{ records: ClaimDocuments }> {
  const claims = new Map<string, Claim>();
  const owners = new Map<string, string>();
  const done = new Set<string>();

  const record = (key: string, write: ClaimWrite, written: WriteResult): WriteResult => {
    if (written.kind === 'refused') return written;
    const sinceMs = clock.monotonic();
    const claim = claims.get(key);
    if (write.kind === 'claim') {
      const { owner, leaseMs } = write.request;
      claims.set(key, { owner, sinceMs, leaseMs });
      owners.set(`${key} ${inner.tokenOf(written.revision)}`, owner);
    } else if (write.kind === 'done') {
      claims.delete(key);
      done.add(key);
    } else if (claim !== undefined) {
      claim.sinceMs = sinceMs;
    }
    return written;
  };

  return {
    records: {
      create: async (key, write) => record(key, write, await inner.create(key, write)),
      read: (key) => inner.read(key),
      update: async (key, revision, write) => record(key, write, await inner.update(key, revision, write)),
      async remove(key, revision) {
        const removed = await inner.remove(key, revision);
        if (removed === 'removed') claims.delete(key);
        return removed;
      },
      tokenOf: (revision) => inner.tokenOf(revision),
    },
    holderOf(key) {
      const claim = claims.get(key);
      return claim !== undefined && clock.monotonic() < claim.sinceMs + claim.leaseMs
        ? claim.owner
        : undefined;
    },
    ownerOf: (key, token) => owners.get(`${key} ${token}`),
    wasDone: (key) => done.has(key),
  };
}
