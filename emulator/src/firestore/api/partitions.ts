/**
 * Implements PartitionQuery, which returns cursors that split a collection group into partitions of similar size. A
 * partition is a range of names, so every document is in exactly one partition, even after later writes.
 */
import { invalidArgument } from '../../edge/status.ts';
import type { Database } from '../database/database.ts';
import { isName } from '../values/field-path.ts';
import { databaseOf } from '../values/names.ts';
import { parsePageSize, parseToken, toToken } from './pages.ts';
import { readQuery } from './queries.ts';
import { parseQuery, type Query, rejectVectorSearch } from '../query/query.ts';
import { type PartitionQueryRequest, parseSelector } from './requests.ts';

/** A page size limit chosen for this emulator. */
const MAX_PARTITIONS = 1_000;

export async function partitionQuery(
  getDatabase: (name: string) => Database,
  request: PartitionQueryRequest,
  signal: AbortSignal,
) {
  const database = databaseOf(request.parent);
  if (request.parent !== `${database}/documents`) {
    throw invalidArgument(`the parent of PartitionQuery must be "${database}/documents"`);
  }
  const maxSplitPoints = Number(request.partitionCount);
  if (maxSplitPoints <= 0)
    throw invalidArgument(`partition_count is ${request.partitionCount}; it must be positive`);
  if (!request.structuredQuery) throw invalidArgument('PartitionQuery needs a structured_query');
  const query = parseQuery(request.structuredQuery, request.parent, database);
  rejectVectorSearch(query, 'PartitionQuery');
  checkPartitionable(query);
  const pageSize = parsePageSize(request, MAX_PARTITIONS);
  const startIndex = Number(parseToken(request) ?? 0);
  const readOperation = readQuery(query, ({ docs }) => docs.map(({ name }) => name.full));
  const { result } = await getDatabase(database).read(parseSelector(request), readOperation, signal);
  const splitPoints = findSplitPoints(result, maxSplitPoints);
  return {
    partitions: splitPoints.slice(startIndex, startIndex + pageSize).map((referenceValue) => ({
      values: [{ valueType: 'referenceValue', referenceValue }],
      before: true,
    })),
    nextPageToken: startIndex + pageSize < splitPoints.length ? toToken(request, startIndex + pageSize) : '',
  };
}

function checkPartitionable({ scope, filter, orders, start, end, offset, limit }: Query): void {
  const [order] = orders;
  const isOrderedByName =
    orders.length === 1 && order !== undefined && isName(order.path) && order.sign === 1;
  const isUnfiltered = filter === undefined && start === undefined && end === undefined;
  if (
    scope.allDescendants &&
    isOrderedByName &&
    isUnfiltered &&
    offset === 0 &&
    limit === Number.POSITIVE_INFINITY
  ) {
    return;
  }
  throw invalidArgument(
    'a query to be partitioned must be over a collection with all descendants, ordered by __name__ ascending, without filters, cursors, offset and limit',
  );
}

/**
 * Returns the first document name of every partition except the first. Returns fewer names if there are too few
 * documents.
 */
function findSplitPoints(names: readonly string[], maxSplitPoints: number): readonly string[] {
  const partitionCount = Math.min(maxSplitPoints + 1, names.length);
  const splitPoints: string[] = [];
  for (let i = 1; i < partitionCount; i++)
    splitPoints.push(names[Math.floor((i * names.length) / partitionCount)] ?? '');
  return splitPoints;
}
