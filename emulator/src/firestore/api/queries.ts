/**
 * Implements RunQuery and RunAggregationQuery. In a transaction, both lock the matching documents and the query's
 * range, so the result cannot change before the commit.
 */
import { invalidArgument } from '../../edge/status.ts';
import {
  aggregate,
  inIndexOrder,
  parseAggregations,
  requireAggregatedFields,
} from '../query/aggregations.ts';
import type { Database } from '../database/database.ts';
import { explainMetrics } from '../indexing/explain.ts';
import { NAME_FIELD } from '../values/field-path.ts';
import type { IndexChecks } from '../indexing/index-check.ts';
import { databaseOf } from '../values/names.ts';
import { parseQuery, type Query, rejectVectorSearch } from '../query/query.ts';
import { type QueryResult, rangeOf, runQuery } from '../query/query-run.ts';
import { withTransaction } from './reads.ts';
import type { ReadOperation } from '../database/reading.ts';
import {
  parseSelector,
  type RunAggregationQueryRequest,
  type RunQueryRequest,
  toWireDocument,
} from './requests.ts';
import { toWire } from '../values/time.ts';

type GetDatabase = (name: string) => Database;

export const runQueryMethod =
  (indexChecks: IndexChecks) =>
  async (getDatabase: GetDatabase, request: RunQueryRequest, signal: AbortSignal) => {
    const database = databaseOf(request.parent);
    if (request.structuredQuery === undefined) throw invalidArgument('RunQuery needs a structured_query');
    const query = parseQuery(request.structuredQuery, request.parent, database);
    const getIndexPlans = indexChecks(database)(query, request.structuredQuery.where);
    const { explainOptions } = request;
    if (explainOptions?.analyze === false)
      return [{ explainMetrics: explainMetrics(getIndexPlans(), undefined) }];
    const startedAt = performance.now();
    const readOperation = readQuery(query, ({ docs, skipped }) => ({ docs, skipped }));
    const readResult = await getDatabase(database).read(parseSelector(request), readOperation, signal);
    const readTime = toWire(readResult.readTime);
    const { docs, skipped } = readResult.result;
    const documentResponses = docs.map((doc, i) => ({
      document: toWireDocument(doc, query.select),
      readTime,
      ...(i === 0 && skipped > 0 ? { skippedResults: skipped } : {}),
    }));
    const responses = withTransaction(
      documentResponses,
      { readTime, skippedResults: skipped },
      readResult.began,
    );
    if (!explainOptions) return responses;
    const elapsedMs = performance.now() - startedAt;
    const executionStats = {
      resultsReturned: docs.length,
      read: docs.length + skipped,
      isAggregation: false,
      milliseconds: elapsedMs,
    };
    return [...responses, { readTime, explainMetrics: explainMetrics(getIndexPlans(), executionStats) }];
  };

export const runAggregationQuery =
  (indexChecks: IndexChecks) =>
  async (getDatabase: GetDatabase, request: RunAggregationQueryRequest, signal: AbortSignal) => {
    const database = databaseOf(request.parent);
    const aggregationQuery = request.structuredAggregationQuery;
    if (!aggregationQuery?.structuredQuery) {
      throw invalidArgument(
        'RunAggregationQuery needs a structured_aggregation_query with a structured_query',
      );
    }
    const aggregations = parseAggregations(aggregationQuery.aggregations);
    const parsedQuery = parseQuery(aggregationQuery.structuredQuery, request.parent, database);
    rejectVectorSearch(parsedQuery, 'RunAggregationQuery');
    const query = requireAggregatedFields(parsedQuery, aggregations);
    const aggregatedFields = aggregations.flatMap(({ field }) => (field === undefined ? [] : [field]));
    const getIndexPlans = indexChecks(database)(
      query,
      aggregationQuery.structuredQuery.where,
      aggregatedFields,
    );
    const { explainOptions } = request;
    if (explainOptions?.analyze === false)
      return [{ explainMetrics: explainMetrics(getIndexPlans(), undefined) }];
    const startedAt = performance.now();
    const isOrderedByName = aggregationQuery.structuredQuery.orderBy.some(
      ({ field }) => field?.fieldPath === NAME_FIELD,
    );
    const readOperation = readQuery(
      isOrderedByName ? query : inIndexOrder(query, aggregatedFields),
      ({ docs, skipped }) => ({
        aggregateFields: aggregate(aggregations, docs),
        entries: docs.length + skipped,
      }),
    );
    const readResult = await getDatabase(database).read(parseSelector(request), readOperation, signal);
    const { aggregateFields, entries } = readResult.result;
    const readTime = toWire(readResult.readTime);
    const responses = withTransaction([{ result: { aggregateFields }, readTime }], {}, readResult.began);
    if (!explainOptions) return responses;
    const elapsedMs = performance.now() - startedAt;
    const executionStats = {
      resultsReturned: 1,
      read: entries,
      isAggregation: true,
      milliseconds: elapsedMs,
    };
    return [...responses, { readTime, explainMetrics: explainMetrics(getIndexPlans(), executionStats) }];
  };

/**
 * Creates a read that runs the query and locks its results. `resultOf` converts the query result into the value to
 * return.
 */
export const readQuery = <T>(query: Query, resultOf: (queryResult: QueryResult) => T): ReadOperation<T> => ({
  range: rangeOf(query),
  look(view) {
    const queryResult = runQuery(view, query);
    let names: readonly string[] | undefined;
    return {
      // Computed lazily, because only a transaction needs the names and a count query may match very many documents.
      get documents() {
        return (names ??= queryResult.docs.map(({ name }) => name.full));
      },
      range: queryResult.range,
      result: resultOf(queryResult),
    };
  },
});
