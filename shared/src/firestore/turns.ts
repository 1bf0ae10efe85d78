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
import { turnBatch } from '../async/turn-batch.ts';

export type DocumentTurns = Readonly<{
  /** Rejects with code 6 (ALREADY_EXISTS) if the document exists. */
  create(id: string, fields: DocumentData): Promise<WriteResult>;
  update(id: string, fields: DocumentData, precondition: Precondition): Promise<WriteResult>;
  get(id: string): Promise<DocumentSnapshot>;
}>;

/** The maximum number of documents per read. The client splits writes into requests of 20. */
const READS = 100;

export function documentTurns(collection: CollectionReference): DocumentTurns {
  const { firestore } = collection;
  const write = turnBatch<Write, WriteResult>(setImmediate, (writes) => {
    const [first] = writes;
    if (first !== undefined && writes.length === 1) {
      first.answer(alone(first.item));
      return;
    }
    // Throttling is off because batching adds no traffic. Failed writes are not retried here.
    const writer = firestore.bulkWriter({ throttling: false });
    writer.onWriteError(() => false);
    try {
      for (const { item, answer } of writes) answer(together(writer, item));
    } finally {
      // Never rejects. A writer that is left open would keep the caller from terminating its client.
      void writer.close();
    }
  });
  const get = turnBatch<DocumentReference, DocumentSnapshot>(setImmediate, (reads) => {
    const [first] = reads;
    if (first !== undefined && reads.length === 1) {
      first.answer(first.item.get());
      return;
    }
    for (let from = 0; from < reads.length; from += READS) {
      const some = reads.slice(from, from + READS);
      const found = firestore.getAll(...some.map(({ item }) => item));
      some.forEach(({ item, answer }, index) =>
        answer(found.then((snapshots) => theOne(snapshots[index], item))),
      );
    }
  });
  return {
    create: (id, fields) => write({ document: collection.doc(id), fields }),
    update: (id, fields, precondition) => write({ document: collection.doc(id), fields, precondition }),
    get: (id) => get(collection.doc(id)),
  };
}

/** A write without a precondition creates the document. */
type Write = Readonly<{ document: DocumentReference; fields: DocumentData; precondition?: Precondition }>;

const alone = ({ document, fields, precondition }: Write): Promise<WriteResult> =>
  precondition === undefined ? document.create(fields) : document.update(fields, precondition);

const together = (writer: BulkWriter, { document, fields, precondition }: Write): Promise<WriteResult> =>
  precondition === undefined
    ? writer.create(document, fields)
    : writer.update(document, fields, precondition);

function theOne(snapshot: DocumentSnapshot | undefined, { path }: DocumentReference): DocumentSnapshot {
  if (snapshot?.ref.path !== path) throw new Error(`Firestore returned no result for ${path}.`);
  return snapshot;
}
