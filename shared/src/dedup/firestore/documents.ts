/**
 * Maps claim records to Firestore documents. Expiry compares server timestamps with the read time. `expiresAt` uses
 * this process's clock and only serves the TTL policy. It has a day's margin, so a wrong clock cannot delete a valid
 * record.
 */
import type { CollectionReference, DocumentData, Timestamp } from '@google-cloud/firestore';
import type { Clock } from '../../core/clock.ts';
import type { ClaimRequest } from '../claim-store.ts';
import type {
  ClaimDocuments,
  ClaimRecord,
  ClaimWrite,
  ClaimReadResult,
  WriteResult,
} from '../document-claims.ts';
import { isWriteRejected, toStoreUnavailableError } from '../../firestore/errors.ts';
import { versionPrecondition, isTimestamp, timestampAt, toVersion } from '../../firestore/timestamps.ts';
import { createBatchedDocuments } from '../../firestore/batched-documents.ts';
import { dataOf } from '../../firestore/values.ts';
import { type FirestoreSdk, sdkOf } from '../../firestore/client-sdk.ts';

/** Format of the documents. */
const FORMAT_VERSION = 1;
/** Added to the retention in `expiresAt`, in case this process's clock is behind. */
export const TTL_MARGIN_MS = 86_400_000;
/** A write cannot be later than the read that returns it. The margin allows for servers that round. */
const FUTURE_MARGIN_MS = 60_000;

/** The fields that complete a claim, for a commit that also has other writes. */
export const completionOf = (sdk: FirestoreSdk, request: ClaimRequest, clock: Clock): DocumentData =>
  fieldsOf(sdk, { kind: 'done', request }, clock);

/** Create one per process, so that its deliveries share requests. */
export function firestoreDocuments(collection: CollectionReference, clock: Clock): ClaimDocuments {
  const sdk = sdkOf(collection.firestore);
  const batchedDocuments = createBatchedDocuments(collection);
  return {
    async create(key, write) {
      return tryWrite(() => batchedDocuments.create(key, fieldsOf(sdk, write, clock)));
    },
    async update(key, revision, write) {
      // A claim replaces whatever a completed record held.
      const clearedFields = write.kind === 'claim' ? { doneAt: sdk.FieldValue.delete() } : {};
      const fields = { ...fieldsOf(sdk, write, clock), ...clearedFields };
      return tryWrite(() => batchedDocuments.update(key, fields, versionPrecondition(sdk, revision)));
    },
    async remove(key, revision) {
      const deleteResult = await tryWrite(() =>
        collection.doc(key).delete(versionPrecondition(sdk, revision)),
      );
      return deleteResult.kind === 'written' ? 'removed' : 'refused';
    },
    async writeAll(writes) {
      const batch = collection.firestore.batch();
      for (const write of writes) {
        const [document, fields] = [collection.doc(write.request.key), fieldsOf(sdk, write, clock)];
        if (write.revision === undefined) batch.create(document, fields);
        else batch.update(document, fields, versionPrecondition(sdk, write.revision));
      }
      return tryWrite(async () => {
        // Each write changes its document, so all update times are the time of the commit.
        const [firstResult] = await batch.commit();
        if (firstResult === undefined) throw new Error('Firestore returned no result for a commit.');
        return firstResult;
      });
    },
    async read(key) {
      try {
        const snapshot = await batchedDocuments.get(key);
        const [data, { updateTime, readTime }] = [dataOf(snapshot), snapshot];
        if (data === undefined || updateTime === undefined) return { kind: 'absent' };
        return parseClaimDocument(data, toVersion(updateTime), readTime.toMillis());
      } catch (error) {
        throw toStoreUnavailableError(error);
      }
    },
    // Seconds and nanoseconds, without the last three digits: microseconds.
    tokenOf: (revision) => revision.slice(0, -3),
  };
}

export async function tryWrite(write: () => Promise<{ writeTime: Timestamp }>): Promise<WriteResult> {
  try {
    return { kind: 'written', revision: toVersion((await write()).writeTime) };
  } catch (error) {
    if (isWriteRejected(error)) return { kind: 'refused' };
    throw toStoreUnavailableError(error);
  }
}

function fieldsOf(sdk: FirestoreSdk, write: ClaimWrite, clock: Clock): DocumentData {
  if (write.kind === 'renewal') return { claimedAt: sdk.FieldValue.serverTimestamp(), nonce: write.nonce };
  const { owner, fingerprint, messageId, leaseMs, retentionMs } = write.request;
  const isDone = write.kind === 'done';
  return {
    v: FORMAT_VERSION,
    state: isDone ? 'done' : 'claimed',
    owner,
    fingerprint,
    messageId,
    leaseMs,
    nonce: 0,
    [isDone ? 'doneAt' : 'claimedAt']: sdk.FieldValue.serverTimestamp(),
    expiresAt: timestampAt(sdk, clock.now() + retentionMs + TTL_MARGIN_MS),
  };
}

/** Reports any document that does not match the format exactly as unrecognized. */
function parseClaimDocument(data: DocumentData, revision: string, readAtMs: number): ClaimReadResult {
  const unrecognisedResult = (problem: string): ClaimReadResult => ({ kind: 'unrecognised', what: problem });
  if (data['v'] !== FORMAT_VERSION)
    return unrecognisedResult(`format version ${String(data['v'])}, not ${FORMAT_VERSION}`);
  if (!isTimestamp(data['expiresAt'])) return unrecognisedResult('no expiry: expiresAt is not a timestamp');
  const { state, owner, fingerprint, messageId, leaseMs, nonce } = data;
  if (state !== 'claimed' && state !== 'done') return unrecognisedResult(`state ${String(state)}`);
  const stateTimestamp: unknown = state === 'done' ? data['doneAt'] : data['claimedAt'];
  const hasValidFields =
    [owner, fingerprint, messageId].every((field) => typeof field === 'string') &&
    [leaseMs, nonce].every((field) => Number.isSafeInteger(field)) &&
    isTimestamp(stateTimestamp);
  if (!hasValidFields)
    return unrecognisedResult(`a field of the ${state} record is missing or of another type`);
  const sinceMs = stateTimestamp.toMillis();
  // A future time would block the key until then.
  if (sinceMs > readAtMs + FUTURE_MARGIN_MS)
    return unrecognisedResult(`a time in the future: ${stateTimestamp.seconds} s`);
  if (leaseMs < 1 || nonce < 0) return unrecognisedResult(`leaseMs ${leaseMs}, nonce ${nonce}`);
  const record: ClaimRecord = { state, owner, fingerprint, messageId, leaseMs, nonce, sinceMs };
  return { kind: 'found', record, revision, readAtMs };
}
