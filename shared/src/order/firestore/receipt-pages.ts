/** The document that stores a page of receipts (../stream/receipts.ts). */
import type { DocumentData } from '@google-cloud/firestore';
import type { FirestoreSdk } from '../../firestore/client-sdk.ts';
import type { ReceiptPage } from '../stream/stream-state.ts';

const FORMAT_VERSION = 1;
/** Pub/Sub keeps a message for at most 31 days. */
const RETENTION_MS = 32 * 86_400_000;

export const receiptPageFields = (
  sdk: FirestoreSdk,
  { hashes }: ReceiptPage,
  nowMs: number,
): DocumentData => ({
  v: FORMAT_VERSION,
  hashes: hashes.join(' '),
  expiresAt: sdk.Timestamp.fromMillis(Math.ceil(nowMs) + RETENTION_MS),
});

/** An unreadable page counts as empty, because a missing receipt only causes a dead letter. */
export const receiptHashes = (data: DocumentData | undefined): readonly string[] =>
  data?.v === FORMAT_VERSION && typeof data.hashes === 'string' ? data.hashes.split(' ') : [];
