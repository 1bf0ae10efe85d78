/**
 * Implements Query Explain (https://cloud.google.com/firestore/docs/query-explain-report-reference). It reports the
 * indexes that the real service would use and, with `analyze`, the counts that it would bill. This server does not use
 * those indexes itself.
 */
import type { Index, IndexField, VectorIndex } from './index-definitions.ts';
import type { IndexPlan } from './index-plans.ts';

export type WireExplain = Readonly<{ analyze: boolean }> | null | undefined;

/**
 * The statistics of one query run. `read` counts the documents that the query returned or skipped with its offset. An
 * aggregation is billed for the index entries of those documents, not for the documents.
 */
type ExecutionStats = Readonly<{
  resultsReturned: number;
  read: number;
  isAggregation: boolean;
  milliseconds: number;
}>;

/** `execution` is undefined if the query was only planned. */
export function explainMetrics(plans: readonly IndexPlan[], execution: ExecutionStats | undefined): object {
  const usedIndexes = plans.flatMap(({ queryScope, indexes, vector }) => {
    const scope = queryScope === 'COLLECTION' ? 'Collection' : 'Collection Group';
    const properties = [
      ...indexes.map(formatIndexProperties),
      ...(vector === undefined ? [] : [vectorProperties(vector)]),
    ];
    return properties.map((each) => ({ query_scope: scope, properties: each }));
  });
  const distinctIndexes = new Map(usedIndexes.map((each) => [JSON.stringify(each), toStruct(each)]));
  return {
    planSummary: { indexesUsed: [...distinctIndexes.values()] },
    executionStats: execution === undefined ? null : statsOf(execution),
  };
}

/** The real service bills at least one read, and one read per 1,000 index entries of an aggregation. */
function statsOf({ resultsReturned, read, isAggregation, milliseconds }: ExecutionStats): object {
  const [documentCount, indexEntryCount] = isAggregation ? [0, read] : [read, 0];
  const nanoseconds = Math.round(milliseconds * 1e6);
  return {
    resultsReturned: String(resultsReturned),
    executionDuration: { seconds: String(Math.floor(nanoseconds / 1e9)), nanos: nanoseconds % 1e9 },
    readOperations: String(Math.max(1, documentCount + Math.ceil(indexEntryCount / 1_000))),
    debugStats: toStruct({
      documents_scanned: documentCount,
      index_entries_scanned: read,
      billing_details: {
        documents_billable: documentCount,
        index_entries_billable: indexEntryCount,
        min_query_cost: read === 0 ? 1 : 0,
        small_ops: 0,
      },
    }),
  };
}

const ORDER_LABELS = { ASCENDING: 'ASC', DESCENDING: 'DESC', CONTAINS: 'CONTAINS' } as const;

const formatIndexProperties = ({ fields, nameOrder }: Index): string =>
  `(${[...fields, { path: '__name__', kind: nameOrder }].map(formatIndexField).join(', ')})`;

/** The real service's format for the vector field is undocumented. */
const vectorProperties = ({ fields, path, dimension }: VectorIndex): string =>
  `(${[...fields.map(formatIndexField), `${path} VECTOR<${dimension}>`].join(', ')})`;

const formatIndexField = ({ path, kind }: IndexField): string => `${path} ${ORDER_LABELS[kind]}`;

/** Converts an object to a protobuf Struct. Numbers become strings, as in the real service's explain output. */
const toStruct = (values: object): object => ({
  fields: Object.fromEntries(
    Object.entries(values).map(([key, value]: [string, object | string | number]) => [
      key,
      typeof value === 'object' ? { structValue: toStruct(value) } : { stringValue: String(value) },
    ]),
  ),
});
