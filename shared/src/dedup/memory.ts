/** Stores claims in memory, with the same protocol as the Firestore store. */
import { type Clock, systemClock } from '../core/clock.ts';
import type { ClaimStore } from './claim-store.ts';
import {
  type ClaimDocuments,
  type ClaimRecord,
  type ClaimWrite,
  documentClaims,
  type WriteResult,
} from './document-claims.ts';
import { checkOptions, clock as checkClock } from '../core/options.ts';

/** The protocol requires a timeout, although memory never reaches it. */
const CALL_TIMEOUT_MS = 5_000;
/** Expired records are cleared whenever the number of records has doubled since the last time, from here on. */
const MIN_CLEANUP_SIZE = 1_024;

/**
 * Creates an in-memory claim store for tests. Its records are lost when the process exits. Leases use
 * `clock.monotonic()`, and fencing tokens use `clock.now()`. Throws ConfigError `INVALID_OPTION`.
 *
 * @example
 * const once = dedup(memoryClaims());
 */
export function memoryClaims(options: Readonly<{ clock?: Clock }> = {}): ClaimStore {
  checkOptions<{ clock: Clock }>(options, { clock: checkClock });
  const { clock = systemClock() } = options;
  return documentClaims(memoryDocuments({ clock }), clock, CALL_TIMEOUT_MS);
}

type ClaimDocument = Readonly<{ record: ClaimRecord; revision: string; retentionMs: number }>;

export type MemoryDocuments = Required<ClaimDocuments> &
  Readonly<{
    /** Returns the number of records, including expired ones. */
    size(): number;
    /** Returns the record's current revision. A write in the same event-loop tick is atomic with this read. */
    revisionOf(key: string): string | undefined;
  }>;

/** For tests that inject faults below the protocol. Writes are applied synchronously. */
export function memoryDocuments({ clock }: Readonly<{ clock: Clock }>): MemoryDocuments {
  const documents = new Map<string, ClaimDocument>();
  let nextCleanupAtSize = MIN_CLEANUP_SIZE;
  let lastRevision = 0n;

  const clearExpired = (): void => {
    if (documents.size < nextCleanupAtSize) return;
    const now = clock.monotonic();
    for (const [key, { record, retentionMs }] of documents) {
      const validForMs = record.state === 'done' ? retentionMs : record.leaseMs;
      if (now - record.sinceMs >= validForMs) documents.delete(key);
    }
    nextCleanupAtSize = Math.max(MIN_CLEANUP_SIZE, documents.size * 2);
  };

  const nextRevision = (): string => {
    const nowMicroseconds = BigInt(Math.floor(clock.now() * 1_000));
    lastRevision = nowMicroseconds > lastRevision ? nowMicroseconds : lastRevision + 1n;
    return String(lastRevision);
  };

  const applyWrite = (
    key: string,
    write: ClaimWrite,
    existingDocument: ClaimDocument | undefined,
    revision = nextRevision(),
  ): WriteResult => {
    const sinceMs = clock.monotonic();
    const putRecord = (record: ClaimRecord, retentionMs: number): WriteResult => {
      documents.set(key, { record, revision, retentionMs });
      return { kind: 'written', revision };
    };
    if (write.kind === 'renewal') {
      if (existingDocument === undefined) return { kind: 'refused' };
      return putRecord(
        { ...existingDocument.record, sinceMs, nonce: write.nonce },
        existingDocument.retentionMs,
      );
    }
    const { owner, fingerprint, messageId, leaseMs, retentionMs } = write.request;
    const state = write.kind === 'done' ? 'done' : 'claimed';
    return putRecord({ state, owner, fingerprint, messageId, leaseMs, sinceMs, nonce: 0 }, retentionMs);
  };

  return {
    async create(key, write) {
      clearExpired();
      return documents.has(key) ? { kind: 'refused' } : applyWrite(key, write, undefined);
    },
    async read(key) {
      const document = documents.get(key);
      if (document === undefined) return { kind: 'absent' };
      const { record, revision } = document;
      return { kind: 'found', record, revision, readAtMs: clock.monotonic() };
    },
    async update(key, revision, write) {
      const existingDocument = documents.get(key);
      return existingDocument?.revision === revision
        ? applyWrite(key, write, existingDocument)
        : { kind: 'refused' };
    },
    async remove(key, revision) {
      if (documents.get(key)?.revision !== revision) return 'refused';
      documents.delete(key);
      return 'removed';
    },
    async writeAll(writes) {
      clearExpired();
      if (writes.some(({ request, revision }) => documents.get(request.key)?.revision !== revision))
        return { kind: 'refused' };
      const revision = nextRevision();
      for (const write of writes) applyWrite(write.request.key, write, undefined, revision);
      return { kind: 'written', revision };
    },
    tokenOf: (revision) => revision,
    size: () => documents.size,
    revisionOf: (key) => documents.get(key)?.revision,
  };
}
