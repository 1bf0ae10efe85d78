/**
 * Parses and computes aggregations over a query's documents. With sum or avg, the query includes only documents that
 * have every aggregated field (https://firebase.google.com/docs/firestore/query-data/aggregation-queries).
 */
import { invalidArgument } from '../../edge/status.ts';
import { type Doc, fieldOf } from '../values/doc.ts';
import { type FieldPath, formatFieldPath, parseFieldPath } from '../values/field-path.ts';
import { type Filter, UNCONSTRAINED } from './filters.ts';
import { doublesOf, exactSum } from './exact-sum.ts';
import { numberOf } from '../values/order.ts';
import type { Query } from './query.ts';
import { checkFieldName, type Fields, fieldsOf, NULL, type Value } from '../values/values.ts';

type WireFieldAggregation = Readonly<{ field: Readonly<{ fieldPath: string }> | null }>;
export type WireAggregation = Readonly<{
  operator?: string;
  count?: Readonly<{ upTo: Readonly<{ value: string }> | null }>;
  sum?: WireFieldAggregation;
  avg?: WireFieldAggregation;
  alias: string;
}>;

export type Aggregation = Readonly<{
  alias: string;
  /** The aggregated field, or undefined for a count. */
  field: FieldPath | undefined;
  of(docs: readonly Doc[]): Value;
}>;

/** The maximum number of aggregations per query (google.firestore.v1.StructuredAggregationQuery.aggregations). */
const MAX_AGGREGATIONS = 5;
const [MIN_INT64, MAX_INT64] = [-(2n ** 63n), 2n ** 63n - 1n];

/** Throws INVALID_ARGUMENT for an unknown or invalid aggregation. */
export function parseAggregations(wireAggregations: readonly WireAggregation[]): readonly Aggregation[] {
  if (wireAggregations.length === 0) throw invalidArgument('Aggregations can not be empty.');
  if (wireAggregations.length > MAX_AGGREGATIONS) {
    throw invalidArgument(
      `an aggregation query has 1 to ${MAX_AGGREGATIONS} aggregations; this one has ${wireAggregations.length}`,
    );
  }
  let unnamedCount = 0;
  const parsedAggregations = wireAggregations.map((each) => {
    if (each.alias !== '') checkFieldName(each.alias, 'alias');
    else unnamedCount += 1;
    return parseAggregation(each, each.alias === '' ? `field_${unnamedCount}` : each.alias);
  });
  const duplicateAlias = parsedAggregations
    .map(({ alias }) => alias)
    .find((alias, i, all) => all.indexOf(alias) < i);
  if (duplicateAlias !== undefined)
    throw invalidArgument(`Aggregation aliases contain duplicate alias: ${duplicateAlias}.`);
  return parsedAggregations;
}

export const aggregate = (aggregations: readonly Aggregation[], docs: readonly Doc[]): Fields =>
  fieldsOf(aggregations.map(({ alias, of }) => [alias, of(docs)]));

/** Restricts the query to documents that have every aggregated field. */
export function requireAggregatedFields(query: Query, aggregations: readonly Aggregation[]): Query {
  const fields = aggregations.flatMap(({ field }) => (field === undefined ? [] : [field]));
  if (fields.length === 0) return query;
  const { filter } = query;
  const matchesDocument: Filter['matches'] = (doc) =>
    filter?.matches(doc) !== false && fields.every((path) => fieldOf(doc, path) !== undefined);
  const baseFilter: Omit<Filter, 'matches' | 'isRange'> = filter ?? {
    ...UNCONSTRAINED,
    branches: () => [UNCONSTRAINED],
    inequalities: [],
    alternatives: 1,
    arrayFilters: 0,
    operators: [],
  };
  return { ...query, filter: { ...baseFilter, matches: matchesDocument, isRange: false } };
}

/**
 * Sorts the query by the aggregated fields before the document name, as the real service's index does. This order
 * determines which documents a limit or an offset selects. Use it only for a query that does not explicitly order by
 * name.
 */
export function inIndexOrder(query: Query, aggregatedFields: readonly FieldPath[]): Query {
  const { orders, start, end, limit, offset } = query;
  const isNameInCursor = [start, end].some((cursor) => cursor?.values.length === orders.length);
  if (isNameInCursor || (offset === 0 && !Number.isFinite(limit))) return query;
  const sign = orders.at(-1)?.sign ?? 1;
  return { ...query, orders: orders.toSpliced(-1, 0, ...aggregatedFields.map((path) => ({ path, sign }))) };
}

function parseAggregation(wireAggregation: WireAggregation, alias: string): Aggregation {
  switch (wireAggregation.operator) {
    case 'count': {
      const upTo = parseUpTo(wireAggregation.count?.upTo?.value);
      return {
        alias,
        field: undefined,
        of: (docs) => integer(upTo !== undefined && upTo < docs.length ? upTo : BigInt(docs.length)),
      };
    }
    case 'sum': {
      const field = parseField(wireAggregation.sum, alias);
      return { alias, field, of: (docs) => sum(numbersIn(docs, field)) };
    }
    case 'avg': {
      const field = parseField(wireAggregation.avg, alias);
      return { alias, field, of: (docs) => average(numbersIn(docs, field)) };
    }
    case undefined:
    default:
      throw invalidArgument(`the aggregation ${wireAggregation.operator ?? '(not set)'} is not known`);
  }
}

function parseUpTo(value: string | undefined): bigint | undefined {
  if (value === undefined) return undefined;
  const upTo = BigInt(value);
  if (upTo <= 0n) throw invalidArgument(`up_to is ${value}; it must be greater than zero`);
  return upTo;
}

function parseField(fieldAggregation: WireFieldAggregation | undefined, alias: string): FieldPath {
  if (!fieldAggregation?.field) throw invalidArgument(`the aggregation ${alias} must name its field`);
  const path = parseFieldPath(fieldAggregation.field.fieldPath);
  if (formatFieldPath(path) === '__name__') {
    throw invalidArgument(`the aggregation ${alias} may not be over __name__`);
  }
  return path;
}

const numbersIn = (docs: readonly Doc[], path: FieldPath): readonly Value[] =>
  docs.flatMap((doc) => {
    const value = fieldOf(doc, path);
    return value?.valueType === 'integerValue' || value?.valueType === 'doubleValue' ? [value] : [];
  });

/**
 * Sums the integers exactly and collects the doubles for an exact sum, so that document order does not affect the
 * result.
 */
function splitNumbers(values: readonly Value[]): Readonly<{ integers: bigint; doubles: readonly number[] }> {
  let integerSum = 0n;
  const doubles: number[] = [];
  for (const value of values) {
    if (value.valueType === 'integerValue') integerSum += BigInt(numberOf(value));
    if (value.valueType === 'doubleValue') doubles.push(value.doubleValue);
  }
  return { integers: integerSum, doubles };
}

/** Returns an integer if all values are integers and the sum fits in 64 bits, otherwise a double. */
function sum(values: readonly Value[]): Value {
  const { integers, doubles } = splitNumbers(values);
  if (doubles.length > 0) return double(exactSum([...doubles, ...doublesOf(integers)]));
  const isInt64 = integers >= MIN_INT64 && integers <= MAX_INT64;
  return isInt64 ? integer(integers) : double(Number(integers));
}

function average(values: readonly Value[]): Value {
  if (values.length === 0) return NULL;
  const { integers, doubles } = splitNumbers(values);
  return double(exactSum([...doubles, ...doublesOf(integers)]) / values.length);
}

const integer = (value: bigint): Value => ({ valueType: 'integerValue', integerValue: String(value) });
const double = (value: number): Value => ({ valueType: 'doubleValue', doubleValue: value });
