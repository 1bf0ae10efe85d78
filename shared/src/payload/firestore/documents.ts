/**
 * Converts payloads to and from Firestore documents. A payload exists only once its manifest does.
 *
 * `expiresAt` uses the local clock, which is accurate enough for periods of days. Server timestamps record whether a
 * payload is done or unfinished.
 */
import type { DocumentData, DocumentSnapshot, Timestamp } from '@google-cloud/firestore';
import { isTimestamp, timestampAt } from '../../firestore/timestamps.ts';
import { dataOf } from '../../firestore/values.ts';
import { PermanentError, TransientError } from '../../core/errors.ts';
import { hashOf } from '../../core/hash.ts';
import type { PayloadRef } from '../payload-store.ts';
import type { FirestoreSdk } from '../../firestore/client-sdk.ts';

/** The format of both kinds of document. */
const FORMAT_VERSION = 1;

/**
 * A document has at most 1,048,576 bytes with its name and all fields
 * (https://cloud.google.com/firestore/quotas#collections_documents_and_fields); the rest leaves room for those, for a
 * long name of the collection and for fields of later versions.
 */
export const CHUNK_BYTES = 900_000;

/** 7.2 MB in a commit: a request has at most 10 MiB (https://cloud.google.com/firestore/quotas#writes_and_transactions). */
export const CHUNKS_PER_COMMIT = 8;

export const chunkIdOf = (id: string, index: number): string => hashOf(id, String(index));

export type Manifest = Readonly<{
  bytes: number;
  digest: string;
  chunkBytes: number;
  isDone: boolean;
  isErased: boolean;
  expiresAtMs: number;
  updateTime: Timestamp;
}>;

/** The result of reading a manifest. */
export type ManifestReadResult =
  | Readonly<{ kind: 'absent' }>
  | Readonly<{ kind: 'found'; manifest: Manifest }>
  | Readonly<{ kind: 'damaged'; what: string; updateTime: Timestamp }>;

export const manifestFields = (
  sdk: FirestoreSdk,
  ref: Omit<PayloadRef, 'id'>,
  chunkBytes: number,
  expiresAtMs: number,
): DocumentData => ({
  v: FORMAT_VERSION,
  bytes: ref.bytes,
  digest: ref.digest,
  chunkBytes,
  storedAt: sdk.FieldValue.serverTimestamp(),
  doneAt: null,
  expiresAt: timestampAt(sdk, expiresAtMs),
});

export const doneFields = (sdk: FirestoreSdk, expiresAtMs: number): DocumentData => ({
  doneAt: sdk.FieldValue.serverTimestamp(),
  expiresAt: timestampAt(sdk, expiresAtMs),
});

export const erasedFields = (
  sdk: FirestoreSdk,
  ref: Omit<PayloadRef, 'id'>,
  expiresAtMs: number,
): DocumentData => ({
  ...manifestFields(sdk, ref, CHUNK_BYTES, expiresAtMs),
  ...doneFields(sdk, expiresAtMs),
  erasedAt: sdk.FieldValue.serverTimestamp(),
});

export const chunkFields = (
  sdk: FirestoreSdk,
  ref: PayloadRef,
  index: number,
  data: Uint8Array,
  expiresAtMs: number,
) => ({
  v: FORMAT_VERSION,
  payload: ref.id,
  index,
  data,
  expiresAt: timestampAt(sdk, expiresAtMs),
});

/** Throws TransientError `UNREADABLE_STATE` for an unknown format, so that a newer release can read it later. */
export function readManifest(snapshot: DocumentSnapshot): ManifestReadResult {
  const data = dataOf(snapshot);
  if (data === undefined || snapshot.updateTime === undefined) return { kind: 'absent' };
  assertKnownVersion(snapshot, data);
  const { updateTime } = snapshot;
  const { bytes, digest, chunkBytes, doneAt, erasedAt, expiresAt } = data;
  const isValid =
    [bytes, chunkBytes].every((field) => Number.isSafeInteger(field) && field >= 0) &&
    chunkBytes > 0 &&
    typeof digest === 'string' &&
    isTimestamp(expiresAt);
  if (!isValid) return { kind: 'damaged', what: 'its manifest has an invalid field', updateTime };
  const isDone = isTimestamp(doneAt);
  // If 0.16.0 has stored erased content again, the manifest still has `erasedAt`, but another `doneAt`.
  const isErased = isDone && isTimestamp(erasedAt) && erasedAt.isEqual(doneAt);
  const expiresAtMs = expiresAt.toMillis();
  return {
    kind: 'found',
    manifest: { bytes, digest, chunkBytes, isDone, isErased, expiresAtMs, updateTime },
  };
}

/** Returns the chunk's bytes. Throws PermanentError `PAYLOAD_DAMAGED` if the chunk is missing or does not match. */
export function readChunkBytes(
  snapshot: DocumentSnapshot,
  ref: PayloadRef,
  index: number,
  expectedBytes: number,
): Uint8Array {
  const data = dataOf(snapshot);
  if (data === undefined) throw damagedPayloadError(ref, `chunk ${index} is missing`);
  assertKnownVersion(snapshot, data);
  const matchesRef = data['payload'] === ref.id && data['index'] === index;
  const content: unknown = data['data'];
  if (!matchesRef || !(content instanceof Uint8Array))
    throw damagedPayloadError(ref, `chunk ${index} has invalid fields`);
  if (content.length !== expectedBytes) {
    throw damagedPayloadError(ref, `chunk ${index} has ${content.length} bytes instead of ${expectedBytes}`);
  }
  return content;
}

export const damagedPayloadError = (ref: PayloadRef, problem: string): PermanentError =>
  new PermanentError('PAYLOAD_DAMAGED', `Payload ${ref.id} is damaged: ${problem}.`);

function assertKnownVersion(snapshot: DocumentSnapshot, data: DocumentData): void {
  if (data['v'] === FORMAT_VERSION) return;
  throw new TransientError(
    'UNREADABLE_STATE',
    `Document ${snapshot.ref.path} has format version ${JSON.stringify(data['v'])}, but this release reads only version ${FORMAT_VERSION}.`,
  );
}
