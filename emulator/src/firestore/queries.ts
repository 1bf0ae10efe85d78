/**
 * Implements RunQuery and RunAggregationQuery. In a transaction, both lock the matching documents and the query's
 * range, so the result cannot change before the commit.
 */
import { invalidArgument } from '../edge/status.ts';
import { aggregate, inIndexOrder, parseAggregations, withAggregated } from './aggregations.ts';
import type { Database } from './database.ts';
import { explainMetrics } from './explain.ts';
import { NAME } from './field-path.ts';
import type { IndexChecks } from './index-check.ts';
import { databaseOf } from './names.ts';
import { parseQuery, type Query, refuseNearest } from './query.ts';
import { type QueryResult, rangeOf, runQuery } from './query-run.ts';
import { withTransaction } from './reads.ts';
import type { Reading } from './reading.ts';
import {
  parseSelector,
  type RunAggregationQueryRequest,
  type RunQueryRequest,
  toWireDocument,
} from './requests.ts';
import { toWire } from './time.ts';

type DatabaseNamed = (name: string) => Database;

export const runQueryMethod =
  (checks: IndexChecks) =>
  async (databases: DatabaseNamed, request: RunQueryRequest, signal: AbortSignal) => {
    const database = databaseOf(request.parent);
    if (request.structuredQuery === undefined) throw invalidArgument('RunQuery needs a structured_query');
    const query = parseQuery(request.structuredQuery, request.parent, database);
    const plans = checks(database)(query, request.structuredQuery.where);
    const { explainOptions } = request;
    if (explainOptions?.analyze === false) return [{ explainMetrics: explainMetrics(plans(), undefined) }];
    const begunAt = performance.now();
    const reading = readQuery(query, ({ docs, skipped }) => ({ docs, skipped }));
    const read = await databases(database).read(parseSelector(request), reading, signal);
    const readTime = toWire(read.readTime);
    const { docs, skipped } = read.result;
    const answers = docs.map((doc, i) => ({
      document: toWireDocument(doc, query.select),
      readTime,
      ...(i === 0 && skipped > 0 ? { skippedResults: skipped } : {}),
    }));
    const all = withTransaction(answers, { readTime, skippedResults: skipped }, read.began);
    if (!explainOptions) return all;
    const milliseconds = performance.now() - begunAt;
    const executed = {
      resultsReturned: docs.length,
      read: docs.length + skipped,
      isAggregation: false,
      milliseconds,
    };
    return [...all, { readTime, explainMetrics: explainMetrics(plans(), executed) }];
  };

export const runAggregationQuery =
  (checks: IndexChecks) =>
  async (databases: DatabaseNamed, request: RunAggregationQueryRequest, signal: AbortSignal) => {
    const database = databaseOf(request.parent);
    const asked = request.structuredAggregationQuery;
    if (!asked?.structuredQuery) {
      throw invalidArgument(
        'RunAggregationQuery needs a structured_aggregation_query with a structured_query',
      );
    }
    const aggregations = parseAggregations(asked.aggregations);
    const parsed = parseQuery(asked.structuredQuery, request.parent, database);
    refuseNearest(parsed, 'RunAggregationQuery');
    const query = withAggregated(parsed, aggregations);
    const aggregated = aggregations.flatMap(({ field }) => (field === undefined ? [] : [field]));
    const plans = checks(database)(query, asked.structuredQuery.where, aggregated);
    const { explainOptions } = request;
    if (explainOptions?.analyze === false) return [{ explainMetrics: explainMetrics(plans(), undefined) }];
    const begunAt = performance.now();
    const isByName = asked.structuredQuery.orderBy.some(({ field }) => field?.fieldPath === NAME);
    const reading = readQuery(isByName ? query : inIndexOrder(query, aggregated), ({ docs, skipped }) => ({
      aggregateFields: aggregate(aggregations, docs),
      entries: docs.length + skipped,
    }));
    const read = await databases(database).read(parseSelector(request), reading, signal);
    const { aggregateFields, entries } = read.result;
    const readTime = toWire(read.readTime);
    const all = withTransaction([{ result: { aggregateFields }, readTime }], {}, read.began);
    if (!explainOptions) return all;
    const milliseconds = performance.now() - begunAt;
    const executed = { resultsReturned: 1, read: entries, isAggregation: true, milliseconds };
    return [...all, { readTime, explainMetrics: explainMetrics(plans(), executed) }];
  };

/**
 * Creates a read that runs the query and locks its results. `resultOf` converts the query result into the value to
 * return.
 */
export const readQuery = <T>(query: Query, resultOf: (found: QueryResult) => T): Reading<T> => ({
  range: rangeOf(query),
  look(view) {
    const found = runQuery(view, query);
    let names: readonly string[] | undefined;
    return {
      // Computed lazily, because only a transaction needs the names and a count query may match very many documents.
      get documents() {
        return (names ??= found.docs.map(({ name }) => name.full));
      },
      range: found.range,
      result: resultOf(found),
    };
  },
});
