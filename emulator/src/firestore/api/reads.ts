/**
 * Implements GetDocument and BatchGetDocuments. Every requested document is reported as found or missing. If the read
 * starts a transaction, the first response carries its ID.
 */
import { notFound } from '../../edge/status.ts';
import type { Database } from '../database/database.ts';
import type { Doc } from '../values/doc.ts';
import { type DocumentName, databaseOf, parseDatabase, parseDocument } from '../values/names.ts';
import {
  type BatchGetRequest,
  type GetDocumentRequest,
  parseMask,
  parseSelector,
  toWireDocument,
} from './requests.ts';
import { toWire } from '../values/time.ts';

type GetDatabase = (name: string) => Database;

export async function getDocument(
  getDatabase: GetDatabase,
  request: GetDocumentRequest,
  signal: AbortSignal,
) {
  const database = databaseOf(request.name);
  const mask = parseMask(request.mask);
  const names = [parseDocument(request.name, database)];
  const { result } = await getDatabase(database).read(parseSelector(request), readDocuments(names), signal);
  const doc = result[0]?.doc;
  if (doc === undefined) throw notFound(`Document "${request.name}" not found.`);
  return toWireDocument(doc, mask);
}

export async function batchGetDocuments(
  getDatabase: GetDatabase,
  request: BatchGetRequest,
  signal: AbortSignal,
) {
  const database = parseDatabase(request.database);
  const mask = parseMask(request.mask);
  const names = [...new Set(request.documents)].map((name) => parseDocument(name, database));
  const readResult = await getDatabase(database).read(parseSelector(request), readDocuments(names), signal);
  const readTime = toWire(readResult.readTime);
  // The service guarantees no order but returns missing documents last, and the Python client's system tests rely on
  // that.
  const orderedResults = readResult.result.toSorted((a, b) => Number(!a.doc) - Number(!b.doc));
  const responses = orderedResults.map(({ name, doc }) =>
    doc === undefined ? { missing: name.full, readTime } : { found: toWireDocument(doc, mask), readTime },
  );
  return withTransaction(responses, { readTime }, readResult.began);
}

type DocumentLookup = Readonly<{ name: DocumentName; doc: Doc | undefined }>;

function readDocuments(names: readonly DocumentName[]) {
  const documents = names.map(({ full }) => full);
  return {
    look: (view: { get(name: DocumentName): Doc | undefined }) => ({
      documents,
      result: names.map((name): DocumentLookup => ({ name, doc: view.get(name) })),
    }),
  };
}

/**
 * Adds the ID of a newly begun transaction, if any, to the first response. An empty list is first replaced by
 * `emptyResponse`, so there is always at least one response.
 */
export function withTransaction<T extends object>(
  responses: readonly T[],
  emptyResponse: object,
  newTransactionId: Buffer | undefined,
) {
  const nonEmptyResponses: readonly object[] = responses.length === 0 ? [emptyResponse] : responses;
  return nonEmptyResponses.map((response, i) =>
    i === 0 && newTransactionId !== undefined ? { ...response, transaction: newTransactionId } : response,
  );
}
