/**
 * Batches the Firestore reads and writes of one event-loop tick into shared requests. Each write still succeeds or
 * fails separately, and is billed as usual.
 *
 * If a shared request fails, the outcome is unknown for all of its writes. Nothing waits for a batch to fill.
 */
import type {
  BulkWriter,
  CollectionReference,
  DocumentData,
  DocumentReference,
  DocumentSnapshot,
  Precondition,
  WriteResult,
} from '@google-cloud/firestore';
import { tickBatch } from '../async/tick-batch.ts';

export type BatchedDocuments = Readonly<{
  /** Rejects with code 6 (ALREADY_EXISTS) if the document exists. */
  create(id: string, fields: DocumentData): Promise<WriteResult>;
  update(id: string, fields: DocumentData, precondition: Precondition): Promise<WriteResult>;
  get(id: string): Promise<DocumentSnapshot>;
}>;

/** The maximum number of documents per read. The client splits writes into requests of 20. */
const MAX_READS_PER_REQUEST = 100;

export function createBatchedDocuments(collection: CollectionReference): BatchedDocuments {
  const { firestore } = collection;
  const enqueueWrite = tickBatch<DocumentWrite, WriteResult>(setImmediate, (writes) => {
    const [firstRequest] = writes;
    if (firstRequest !== undefined && writes.length === 1) {
      firstRequest.answer(writeDirectly(firstRequest.item));
      return;
    }
    // Throttling is off because batching adds no traffic. Failed writes are not retried here.
    const writer = firestore.bulkWriter({ throttling: false });
    writer.onWriteError(() => false);
    try {
      for (const { item, answer } of writes) answer(writeInBulk(writer, item));
    } finally {
      // Never rejects. A writer that is left open would keep the caller from terminating its client.
      void writer.close();
    }
  });
  const enqueueRead = tickBatch<DocumentReference, DocumentSnapshot>(setImmediate, (reads) => {
    const [firstRequest] = reads;
    if (firstRequest !== undefined && reads.length === 1) {
      firstRequest.answer(firstRequest.item.get());
      return;
    }
    for (let startIndex = 0; startIndex < reads.length; startIndex += MAX_READS_PER_REQUEST) {
      const chunk = reads.slice(startIndex, startIndex + MAX_READS_PER_REQUEST);
      const pendingSnapshots = firestore.getAll(...chunk.map(({ item }) => item));
      chunk.forEach(({ item, answer }, index) =>
        answer(pendingSnapshots.then((snapshots) => requireSnapshot(snapshots[index], item))),
      );
    }
  });
  return {
    create: (id, fields) => enqueueWrite({ document: collection.doc(id), fields }),
    update: (id, fields, precondition) =>
      enqueueWrite({ document: collection.doc(id), fields, precondition }),
    get: (id) => enqueueRead(collection.doc(id)),
  };
}

/** A write without a precondition creates the document. */
type DocumentWrite = Readonly<{
  document: DocumentReference;
  fields: DocumentData;
  precondition?: Precondition;
}>;

const writeDirectly = ({ document, fields, precondition }: DocumentWrite): Promise<WriteResult> =>
  precondition === undefined ? document.create(fields) : document.update(fields, precondition);

const writeInBulk = (
  writer: BulkWriter,
  { document, fields, precondition }: DocumentWrite,
): Promise<WriteResult> =>
  precondition === undefined
    ? writer.create(document, fields)
    : writer.update(document, fields, precondition);

function requireSnapshot(
  snapshot: DocumentSnapshot | undefined,
  { path }: DocumentReference,
): DocumentSnapshot {
  if (snapshot?.ref.path !== path) throw new Error(`Firestore returned no result for ${path}.`);
  return snapshot;
}
