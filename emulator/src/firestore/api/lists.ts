/**
 * Implements ListDocuments (optionally including missing documents that have descendants) and ListCollectionIds. A page
 * token holds the last name or the last sort values, so paging stays correct if documents are written between pages.
 */
import { invalidArgument } from '../../edge/status.ts';
import type { Database } from '../database/database.ts';
import type { Doc } from '../values/doc.ts';
import type { View } from '../storage/documents.ts';
import { indexEntryOf } from '../storage/entries.ts';
import type { IndexChecks } from '../indexing/index-check.ts';
import { databaseOf, parseParent } from '../values/names.ts';
import { comparePaths, compareStrings } from '../values/order.ts';
import { parsePageSize, parseToken, toToken } from './pages.ts';
import { readQuery } from './queries.ts';
import { parseQuery, type WireQuery } from '../query/query.ts';
import { rangeOf } from '../query/query-run.ts';
import type { ReadOperation } from '../database/reading.ts';
import {
  type ListCollectionIdsRequest,
  type ListDocumentsRequest,
  parseMask,
  parseSelector,
  toWireDocument,
} from './requests.ts';
import { fieldsOf, type WireValue } from '../values/values.ts';

type GetDatabase = (name: string) => Database;

/**
 * A page size limit chosen for this emulator. The service only documents that it may return fewer than page_size
 * results.
 */
const MAX_DOCUMENTS_PER_PAGE = 1_000;
const MAX_COLLECTIONS_PER_PAGE = 1_000;

const EMPTY_QUERY: WireQuery = {
  select: null,
  from: [],
  where: null,
  orderBy: [],
  startAt: null,
  endAt: null,
  offset: 0,
  limit: null,
};

export const listDocuments =
  (indexChecks: IndexChecks) =>
  async (getDatabase: GetDatabase, request: ListDocumentsRequest, signal: AbortSignal) => {
    const mask = parseMask(request.mask);
    const size = parsePageSize(request, MAX_DOCUMENTS_PER_PAGE);
    const page = { size, after: parseToken(request) };
    if (request.showMissing && request.orderBy !== '') {
      throw invalidArgument('show_missing may not go with order_by');
    }
    const readOperation = request.showMissing
      ? readWithMissing(request, page)
      : readPage(request, page, indexChecks);
    const database = getDatabase(databaseOf(request.parent));
    const { result } = await database.read(parseSelector(request), readOperation, signal);
    return {
      documents: result.rows.map(({ name, doc }) =>
        doc === undefined
          ? { name, fields: fieldsOf([]), createTime: null, updateTime: null }
          : toWireDocument(doc, mask),
      ),
      nextPageToken: result.next === undefined ? '' : toToken(request, result.next),
    };
  };

export async function listCollectionIds(getDatabase: GetDatabase, request: ListCollectionIdsRequest) {
  const size = parsePageSize(request, MAX_COLLECTIONS_PER_PAGE);
  const lastPosition = parseToken(request);
  const database = databaseOf(request.parent);
  const parent = parseParent(request.parent, database);
  const prefix = parent.length === 0 ? '' : `${parent.join('/')}/`;
  const readCollectionIds = (view: View) => {
    const descendantPaths = [...view.collections()].filter((path) => path.startsWith(prefix));
    const ids = new Set(descendantPaths.map((path) => path.slice(prefix.length).split('/', 1)[0] ?? ''));
    return { documents: [], result: [...ids].sort(compareStrings) };
  };
  const { result } = await getDatabase(database).read(parseSelector(request), { look: readCollectionIds });
  const remainingIds = result.filter(
    (id) => typeof lastPosition !== 'string' || compareStrings(id, lastPosition) > 0,
  );
  const collectionIds = remainingIds.slice(0, size);
  return {
    collectionIds,
    nextPageToken: remainingIds.length > size ? toToken(request, collectionIds.at(-1)) : '',
  };
}

type PageRequest = Readonly<{ size: number; after: unknown }>;
type DocumentRow = Readonly<{ name: string; doc: Doc | undefined }>;
type PageResult = Readonly<{ rows: readonly DocumentRow[]; next: unknown }>;

/** Reads a page of existing documents by running a query with a cursor and a limit. */
function readPage(
  request: ListDocumentsRequest,
  { size, after }: PageRequest,
  indexChecks: IndexChecks,
): ReadOperation<PageResult> {
  const startAt = Array.isArray(after) ? { values: after as WireValue[], before: false } : null;
  const query = parseQuery(
    {
      ...EMPTY_QUERY,
      from: [{ collectionId: request.collectionId, allDescendants: false }],
      orderBy: parseOrderBy(request.orderBy),
      startAt,
      // The extra document shows whether there is a next page.
      limit: { value: size + 1 },
    },
    request.parent,
    databaseOf(request.parent),
  );
  indexChecks(databaseOf(request.parent))(query, null);
  return readQuery(query, ({ docs }) => {
    const page = docs.slice(0, size);
    const lastDoc = docs.length > size ? page.at(-1) : undefined;
    const nextCursor = lastDoc && [
      ...(indexEntryOf(query.orders, lastDoc)?.keys ?? []),
      { valueType: 'referenceValue', referenceValue: lastDoc.name.full },
    ];
    return { rows: page.map((doc) => ({ name: doc.name.full, doc })), next: nextCursor };
  });
}

/**
 * Reads a page that includes missing documents, which do not exist but have descendants. In a transaction, it locks all
 * descendants of the parent, because any descendant can add a missing document to the list.
 */
function readWithMissing(
  request: ListDocumentsRequest,
  { size, after }: PageRequest,
): ReadOperation<PageResult> {
  const { parent, collectionId } = request;
  const database = databaseOf(parent);
  const from = [{ collectionId: '', allDescendants: true }];
  const descendantsQuery = parseQuery({ ...EMPTY_QUERY, from }, parent, database);
  // Parsing the query validates the collection ID.
  const { scope } = parseQuery(
    { ...EMPTY_QUERY, from: [{ collectionId, allDescendants: false }] },
    parent,
    database,
  );
  const documentsRoot = `${database}/documents/`;
  return {
    range: rangeOf(descendantsQuery),
    look(view) {
      const rows = rowsBelow(view, scope.parent, collectionId, documentsRoot);
      const sortedRows = [...rows.values()].sort((a, b) => comparePaths(a.name, b.name));
      const remainingRows = sortedRows.filter(
        ({ name }) => typeof after !== 'string' || comparePaths(name, after) > 0,
      );
      const page = remainingRows.slice(0, size);
      return {
        documents: page.map(({ name }) => name),
        range: rangeOf(descendantsQuery),
        result: { rows: page, next: remainingRows.length > size ? page.at(-1)?.name : undefined },
      };
    },
  };
}

function rowsBelow(
  view: View,
  parent: string,
  collectionId: string,
  documentsRoot: string,
): ReadonlyMap<string, DocumentRow> {
  const rows = new Map<string, DocumentRow>();
  const depth = parent === '' ? 0 : parent.split('/').length;
  const prefix = parent === '' ? '' : `${parent}/`;
  for (const path of view.collections()) {
    const segments = path.split('/');
    if (!path.startsWith(prefix) || (collectionId !== '' && segments[depth] !== collectionId)) continue;
    if (segments.length === depth + 1) {
      for (const doc of view.collection(path)) rows.set(doc.name.full, { name: doc.name.full, doc });
      continue;
    }
    const name = documentsRoot + segments.slice(0, depth + 2).join('/');
    if (!rows.has(name)) rows.set(name, { name, doc: undefined });
  }
  return rows;
}

/** Parses an order_by string such as `priority desc, __name__ desc`. */
function parseOrderBy(text: string): WireQuery['orderBy'] {
  if (text.trim() === '') return [];
  return text.split(/,(?=(?:[^`]|`(?:[^`\\]|\\[^])*`)*$)/).map((part) => {
    const match = /^\s*(\S+|`[^]*`)(?:\s+(asc|desc))?\s*$/i.exec(part);
    if (match?.[1] === undefined) throw invalidArgument(`order_by: "${part.trim()}" is not an order`);
    const direction = match[2]?.toLowerCase() === 'desc' ? 'DESCENDING' : 'ASCENDING';
    return { field: { fieldPath: match[1] }, direction };
  });
}
