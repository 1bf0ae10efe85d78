/**
 * Finds the indexes that serve a query, following the documented rules of the Standard edition
 * (https://firebase.google.com/docs/firestore/query-data/index-overview and the pages on queries).
 *
 * A query uses one index or merges several. Each index must start with some of the equality fields (`==`, `in`,
 * `array-contains`), followed by all order and range fields in the query's order and directions. If no index serves the
 * query, the plan describes the missing index.
 */
import { type FieldPath, formatFieldPath, NAME_FIELD, parseFieldPath } from '../values/field-path.ts';
import type { WireFilter } from '../query/filters.ts';
import {
  type FieldIndex,
  impliedNameOrder,
  type Index,
  type IndexDefinitions,
  type IndexField,
  type QueryScope,
  type VectorIndex,
} from './index-definitions.ts';
import { fieldsOf, type QueryShape, shapesOf } from './index-shapes.ts';
import type { VectorSearch } from '../query/nearest.ts';
import type { Query } from '../query/query.ts';

/** An index definition in the format of firestore.indexes.json. */
type MissingIndex = Readonly<{ indexes: readonly object[]; fieldOverrides: readonly object[] }>;

/** The indexes that serve one OR branch of a query. */
export type IndexPlan = Readonly<{
  queryScope: QueryScope;
  /** The index of a vector search. Its last field is the vector. */
  vector?: VectorIndex;
  /** The indexes to read, merged if there are several. If an index is missing, this holds the required index. */
  indexes: readonly Index[];
  missing: MissingIndex | undefined;
}>;

/**
 * Returns one plan per OR branch of the query. A query without a collection ID has no plans, because no index can be
 * defined for it.
 */
export function indexPlans(
  definitions: IndexDefinitions,
  query: Query,
  where: WireFilter | null,
  aggregatedPaths: readonly FieldPath[],
): readonly IndexPlan[] {
  const { collectionId, allDescendants } = query.scope;
  if (collectionId === '') return [];
  const queryScope: QueryScope = allDescendants ? 'COLLECTION_GROUP' : 'COLLECTION';
  if (query.nearest !== undefined) return vectorPlans(definitions, query, query.nearest, where);
  return shapesOf(query, where, aggregatedPaths).map((shape) => {
    const fieldIndexes = fieldsOf(shape).map(
      (path) => [path, definitions.ofField(collectionId, parseFieldPath(path))] as const,
    );
    const singleFieldIndexes = fieldIndexes.flatMap(([path, indexes]) =>
      indexes
        .filter((each) => each.queryScope === queryScope)
        .map(({ kind }) => createIndex([{ path, kind }])),
    );
    const servingIndexes = findServingIndexes(shape, [
      ...definitions.composites(collectionId, queryScope),
      ...singleFieldIndexes,
    ]);
    if (servingIndexes !== undefined) return { queryScope, indexes: servingIndexes, missing: undefined };
    const requiredIndex = requiredIndexFor(shape);
    return {
      queryScope,
      indexes: [requiredIndex],
      missing: missing(requiredIndex, shape, collectionId, queryScope, fieldIndexes),
    };
  });
}

/**
 * A vector index must have the filter's fields, in any order and direction, followed by a vector field of the requested
 * dimension.
 */
function vectorPlans(
  definitions: IndexDefinitions,
  query: Query,
  { path, vector }: VectorSearch,
  where: WireFilter | null,
): readonly IndexPlan[] {
  const { collectionId: collectionGroup, allDescendants } = query.scope;
  const queryScope: QueryScope = allDescendants ? 'COLLECTION_GROUP' : 'COLLECTION';
  const vectorField = { path: formatFieldPath(path), dimension: vector.length };
  return shapesOf(query, where, []).map((shape) => {
    const filterFields = new Set(fieldsOf(shape).filter((each) => each !== NAME_FIELD));
    const matchingIndex = definitions
      .vectors(collectionGroup, queryScope)
      .find(
        (each) =>
          each.path === vectorField.path &&
          each.dimension === vectorField.dimension &&
          each.fields.length === filterFields.size &&
          each.fields.every((field) => filterFields.has(field.path)),
      );
    if (matchingIndex !== undefined)
      return { queryScope, indexes: [], vector: matchingIndex, missing: undefined };
    const fields = requiredIndexFor(shape).fields.filter((field) => field.path !== NAME_FIELD);
    const fieldDefinitions = [
      ...fields.map((field) => ({ fieldPath: field.path, ...toFieldConfig(field.kind) })),
      { fieldPath: vectorField.path, vectorConfig: { dimension: vectorField.dimension, flat: {} } },
    ];
    const missingIndex = {
      indexes: [{ collectionGroup, queryScope, fields: fieldDefinitions }],
      fieldOverrides: [],
    };
    return { queryScope, indexes: [], vector: { fields, ...vectorField }, missing: missingIndex };
  });
}

const createIndex = (fields: readonly IndexField[]): Index => ({
  fields,
  nameOrder: impliedNameOrder(fields),
});

/** The built-in index of every collection: by document name, ascending. */
const DOCUMENT_NAME_INDEX = createIndex([]);

function findServingIndexes(shape: QueryShape, indexes: readonly Index[]): readonly Index[] | undefined {
  const { equal, contains, nameOrder } = shape;
  // A lookup by document name needs no other index.
  if (equal.has(NAME_FIELD)) return [DOCUMENT_NAME_INDEX];
  if (fieldsOf(shape).length === 0 && nameOrder === 'ASCENDING') return [DOCUMENT_NAME_INDEX];
  const equalityKeys = [...[...equal].map((path) => ` ${path}`), ...[...contains].map((path) => `∋ ${path}`)];
  const usableIndexes = indexes.flatMap((index) => {
    const prefix = equalityPrefixOf(shape, index);
    const coveredKeys = prefix?.map(({ path, kind }) => `${kind === 'CONTAINS' ? '∋' : ''} ${path}`);
    return coveredKeys === undefined ? [] : [{ index, serves: new Set(coveredKeys) }];
  });
  const coveringIndex = usableIndexes.find(({ serves }) => equalityKeys.every((each) => serves.has(each)));
  if (coveringIndex !== undefined) return [coveringIndex.index];
  const mergedIndexes: Index[] = [];
  const uncoveredKeys = new Set(equalityKeys);
  for (const { index, serves } of usableIndexes) {
    if (![...serves].some((each) => uncoveredKeys.has(each))) continue;
    mergedIndexes.push(index);
    for (const each of serves) uncoveredKeys.delete(each);
  }
  return uncoveredKeys.size === 0 && mergedIndexes.length > 0 ? mergedIndexes : undefined;
}

/** Returns the index's leading equality fields, or undefined if the remaining fields do not match the query's order. */
function equalityPrefixOf(
  shape: QueryShape,
  { fields, nameOrder }: Index,
): readonly IndexField[] | undefined {
  const { equal, contains, sorted, aggregated } = shape;
  const prefixLength = fields.length - sorted.length - aggregated.length;
  if (prefixLength < 0) return undefined;
  const prefix = fields.slice(0, prefixLength);
  const trailingFields = fields.slice(prefixLength);
  const aggregationFields = trailingFields.slice(sorted.length).filter(({ kind }) => kind !== 'CONTAINS');
  const isMatchingIndex =
    prefix.every(({ path, kind }) => (kind === 'CONTAINS' ? contains : equal).has(path)) &&
    sorted.every(
      ({ path, kind }, i) => trailingFields[i]?.path === path && trailingFields[i].kind === kind,
    ) &&
    aggregated.every((path) => aggregationFields.some((field) => field.path === path)) &&
    // An aggregation does not depend on the order of the documents.
    (aggregated.length > 0 || nameOrder === shape.nameOrder);
  return isMatchingIndex ? prefix : undefined;
}

/** Returns the single index that would serve the query shape. */
function requiredIndexFor({ equal, contains, sorted, aggregated, nameOrder }: QueryShape): Index {
  const ascendingField = (path: string): IndexField => ({ path, kind: 'ASCENDING' });
  const equalities = [
    ...[...equal].map(ascendingField),
    ...[...contains].map((path): IndexField => ({ path, kind: 'CONTAINS' })),
  ].sort((a, b) => (a.path < b.path ? -1 : 1));
  const fields = [...equalities, ...sorted, ...aggregated.map(ascendingField)];
  return { fields, nameOrder: aggregated.length > 0 ? impliedNameOrder(fields) : nameOrder };
}

function missing(
  { fields, nameOrder }: Index,
  { equal }: QueryShape,
  collectionGroup: string,
  queryScope: QueryScope,
  fieldIndexes: readonly (readonly [string, readonly FieldIndex[]])[],
): MissingIndex {
  const isNameOrderImplied = impliedNameOrder(fields) === nameOrder;
  const [field] = fields;
  const [firstFieldIndexes] = fieldIndexes;
  const hasEqualityFilter = field !== undefined && equal.has(field.path);
  if (
    field !== undefined &&
    firstFieldIndexes !== undefined &&
    fields.length === 1 &&
    (isNameOrderImplied || hasEqualityFilter)
  ) {
    const kind = hasEqualityFilter ? nameOrder : field.kind;
    const allFieldIndexes = [...firstFieldIndexes[1], { queryScope, kind }];
    const indexes = allFieldIndexes.map((each) => ({
      ...toFieldConfig(each.kind),
      queryScope: each.queryScope,
    }));
    return { indexes: [], fieldOverrides: [{ collectionGroup, fieldPath: field.path, indexes }] };
  }
  const fieldsWithName = isNameOrderImplied ? fields : [...fields, { path: NAME_FIELD, kind: nameOrder }];
  const fieldDefinitions = fieldsWithName.map(({ path, kind }) => ({
    fieldPath: path,
    ...toFieldConfig(kind),
  }));
  return { indexes: [{ collectionGroup, queryScope, fields: fieldDefinitions }], fieldOverrides: [] };
}

const toFieldConfig = (kind: IndexField['kind']): object =>
  kind === 'CONTAINS' ? { arrayConfig: 'CONTAINS' } : { order: kind };
