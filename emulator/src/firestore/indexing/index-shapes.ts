/**
 * Derives a query's index requirements. A query is an OR of conjunctions, and each conjunction is served separately. A
 * conjunction has equality fields, array-contains fields, and a sort order that includes the range fields
 * (https://firebase.google.com/docs/firestore/query-data/index-overview).
 */
import { type FieldPath, formatFieldPath, isName, NAME_FIELD, parseFieldPath } from '../values/field-path.ts';
import type { WireFilter } from '../query/filters.ts';
import type { IndexField } from './index-definitions.ts';
import type { Query } from '../query/query.ts';

type Conjunction = Readonly<{ equal: ReadonlySet<string>; contains: ReadonlySet<string> }>;

export type QueryShape = Conjunction &
  Readonly<{
    sorted: readonly IndexField[];
    nameOrder: 'ASCENDING' | 'DESCENDING';
    /** Fields that are summed or averaged. They must be in the index, at any position. */
    aggregated: readonly string[];
  }>;

const EMPTY_CONJUNCTION: Conjunction = { equal: new Set(), contains: new Set() };

export const shapesOf = (
  query: Query,
  where: WireFilter | null,
  aggregated: readonly FieldPath[],
): readonly QueryShape[] =>
  conjunctionsOf(where).map((conjunction) => shapeOf(conjunction, query, aggregated));

/** Returns the distinct field paths of the shape, with the equality fields first. */
export const fieldsOf = ({ equal, contains, sorted, aggregated }: QueryShape): readonly string[] => [
  ...new Set([...equal, ...contains, ...sorted.map(({ path }) => path), ...aggregated]),
];

function shapeOf(
  conjunction: Conjunction,
  { orders }: Query,
  aggregatedPaths: readonly FieldPath[],
): QueryShape {
  const { equal } = conjunction;
  const sortFields = orders
    // Ordering by a field that has an equality filter has no effect.
    .filter(({ path }) => !isName(path) && !equal.has(formatFieldPath(path)))
    .map(
      ({ path, sign }): IndexField => ({
        path: formatFieldPath(path),
        kind: sign === 1 ? 'ASCENDING' : 'DESCENDING',
      }),
    );
  const indexedPaths = new Set([...equal, ...sortFields.map(({ path }) => path)]);
  const aggregateOnlyPaths = new Set(
    aggregatedPaths.map(formatFieldPath).filter((path) => !indexedPaths.has(path)),
  );
  const nameOrder = orders.at(-1)?.sign === -1 ? 'DESCENDING' : 'ASCENDING';
  return { ...conjunction, sorted: sortFields, nameOrder, aggregated: [...aggregateOnlyPaths] };
}

function conjunctionsOf(where: WireFilter | null): readonly Conjunction[] {
  if (where?.compositeFilter) {
    const parts = where.compositeFilter.filters.map(conjunctionsOf);
    return where.compositeFilter.op === 'OR'
      ? distinctConjunctions(parts.flat())
      : parts.reduce(crossProduct, [EMPTY_CONJUNCTION]);
  }
  const filter = where?.fieldFilter ?? where?.unaryFilter;
  const path = formatFieldPath(parseFieldPath(filter?.field?.fieldPath ?? NAME_FIELD));
  const op = String(filter?.op);
  if (EQUALITY_OPERATORS.has(op)) return [{ ...EMPTY_CONJUNCTION, equal: new Set([path]) }];
  if (ARRAY_OPERATORS.has(op)) return [{ ...EMPTY_CONJUNCTION, contains: new Set([path]) }];
  // A range field is already part of the query's order, so it adds no requirement here.
  return [EMPTY_CONJUNCTION];
}

const EQUALITY_OPERATORS: ReadonlySet<string> = new Set(['EQUAL', 'IN', 'IS_NULL', 'IS_NAN']);
const ARRAY_OPERATORS: ReadonlySet<string> = new Set(['ARRAY_CONTAINS', 'ARRAY_CONTAINS_ANY']);

const crossProduct = (left: readonly Conjunction[], right: readonly Conjunction[]): readonly Conjunction[] =>
  distinctConjunctions(
    left.flatMap((a) =>
      right.map((b) => ({
        equal: new Set([...a.equal, ...b.equal]),
        contains: new Set([...a.contains, ...b.contains]),
      })),
    ),
  );

function distinctConjunctions(conjunctions: readonly Conjunction[]): readonly Conjunction[] {
  const keyOf = ({ equal, contains }: Conjunction): string =>
    JSON.stringify([[...equal].sort(), [...contains].sort()]);
  return [...new Map(conjunctions.map((each) => [keyOf(each), each])).values()];
}
