/**
 * Validates and normalizes the definitions in `firestore.indexes.json`
 * (https://firebase.google.com/docs/reference/firestore/indexes). Each error gives the location of the invalid value.
 */
import { type FieldPath, formatFieldPath, isName, NAME_FIELD, parseFieldPath } from '../values/field-path.ts';
import { MAX_VECTOR_DIMENSIONS } from '../values/values.ts';

export type QueryScope = 'COLLECTION' | 'COLLECTION_GROUP';
type IndexKind = 'ASCENDING' | 'DESCENDING' | 'CONTAINS';
type Order = Exclude<IndexKind, 'CONTAINS'>;

export type IndexField = Readonly<{ path: string; kind: IndexKind }>;
export type Index = Readonly<{
  /** Excludes `__name__`, which is the last field of every index. */
  fields: readonly IndexField[];
  nameOrder: Order;
}>;
/** A composite index whose last field is a vector. The other fields serve filters. */
export type VectorIndex = Readonly<{ fields: readonly IndexField[]; path: string; dimension: number }>;
export type FieldIndex = Readonly<{ queryScope: QueryScope; kind: IndexKind }>;

export type IndexDefinitions = Readonly<{
  composites(collectionGroup: string, queryScope: QueryScope): readonly Index[];
  vectors(collectionGroup: string, queryScope: QueryScope): readonly VectorIndex[];
  /**
   * Returns a field's single-field indexes. They come from an override for the field, for a parent field or for `*`.
   * Without an override, the field has the automatic indexes.
   */
  ofField(collectionGroup: string, path: FieldPath): readonly FieldIndex[];
}>;

/**
 * The indexes of a field without an override (https://firebase.google.com/docs/firestore/query-data/index-overview).
 */
const AUTOMATIC_INDEXES: readonly FieldIndex[] = (['ASCENDING', 'DESCENDING', 'CONTAINS'] as const).map(
  (kind) => ({
    queryScope: 'COLLECTION',
    kind,
  }),
);

const QUERY_SCOPES = ['COLLECTION', 'COLLECTION_GROUP'] as const;
const SORT_ORDERS = ['ASCENDING', 'DESCENDING'] as const;
const ANY_FIELD = '*';
/** The maximum number of fields in a composite index (https://cloud.google.com/firestore/quotas). */
const MAX_FIELDS = 100;

/** Throws a one-line error for definitions that the real service would reject. */
export function parseDefinitions(definitions: unknown, rootLocation: string): IndexDefinitions {
  const file = expectObject(definitions, rootLocation, ['indexes', 'fieldOverrides']);
  const compositeIndexes = new Map<string, Index[]>();
  const vectorIndexes = new Map<string, VectorIndex[]>();
  for (const [i, each] of expectArray(file['indexes'], `${rootLocation}.indexes`).entries()) {
    const { key, index } = parseComposite(each, `${rootLocation}.indexes[${i}]`);
    if ('dimension' in index) vectorIndexes.set(key, [...(vectorIndexes.get(key) ?? []), index]);
    else compositeIndexes.set(key, [...(compositeIndexes.get(key) ?? []), index]);
  }
  const overrides = new Map<string, readonly FieldIndex[]>();
  const overriddenGroups = new Set<string>();
  for (const [i, each] of expectArray(file['fieldOverrides'], `${rootLocation}.fieldOverrides`).entries()) {
    const location = `${rootLocation}.fieldOverrides[${i}]`;
    const { collectionGroup, key, indexes } = parseOverride(each, location);
    if (overrides.has(key)) throw new Error(`${location} is the second one of its field`);
    overrides.set(key, indexes);
    overriddenGroups.add(collectionGroup);
  }
  return {
    composites: (collectionGroup, queryScope) =>
      compositeIndexes.get(`${queryScope} ${collectionGroup}`) ?? [],
    vectors: (collectionGroup, queryScope) => vectorIndexes.get(`${queryScope} ${collectionGroup}`) ?? [],
    ofField(collectionGroup, path) {
      if (!overriddenGroups.has(collectionGroup)) return AUTOMATIC_INDEXES;
      for (let prefixLength = path.length; prefixLength > 0; prefixLength--) {
        const override = overrides.get(
          overrideKey(collectionGroup, formatFieldPath(path.slice(0, prefixLength))),
        );
        if (override !== undefined) return override;
      }
      return overrides.get(overrideKey(collectionGroup, ANY_FIELD)) ?? AUTOMATIC_INDEXES;
    },
  };
}

/** `__name__` has the direction of the last field unless the index lists it explicitly. */
export const impliedNameOrder = (fields: readonly IndexField[]): Order =>
  fields.at(-1)?.kind === 'DESCENDING' ? 'DESCENDING' : 'ASCENDING';

const overrideKey = (collectionGroup: string, path: string): string => `${collectionGroup}/${path}`;

function parseComposite(
  value: unknown,
  location: string,
): Readonly<{ key: string; index: Index | VectorIndex }> {
  const rawDefinition = expectObject(value, location, [
    'collectionGroup',
    'queryScope',
    'fields',
    'apiScope',
    'density',
    'multikey',
    'unique',
  ]);
  expectOneOf(rawDefinition['apiScope'] ?? 'ANY_API', ['ANY_API'], `${location}.apiScope`);
  expectOneOf(rawDefinition['density'] ?? 'SPARSE_ALL', ['SPARSE_ALL'], `${location}.density`);
  expectOneOf(rawDefinition['multikey'] ?? false, [false], `${location}.multikey`);
  expectOneOf(rawDefinition['unique'] ?? false, [false], `${location}.unique`);
  const key = `${expectOneOf(rawDefinition['queryScope'], QUERY_SCOPES, `${location}.queryScope`)} ${expectName(rawDefinition['collectionGroup'], `${location}.collectionGroup`)}`;
  const fields = expectArray(rawDefinition['fields'], `${location}.fields`).map((each, i) =>
    parseField(each, `${location}.fields[${i}]`),
  );
  if (fields.length === 0) throw new Error(`${location}.fields is empty`);
  if (fields.length > MAX_FIELDS) {
    throw new Error(`${location}.fields has ${fields.length} fields. Expected: at most ${MAX_FIELDS}.`);
  }
  const nonVectorFields = fields.flatMap((field) => ('dimension' in field ? [] : [field]));
  if (nonVectorFields.filter(({ kind }) => kind === 'CONTAINS').length > 1) {
    throw new Error(`${location}.fields has two fields with arrayConfig. Expected: at most one.`);
  }
  if (nonVectorFields.length < fields.length) return { key, index: vectorIndex(fields, location) };
  const namePosition = nonVectorFields.findIndex(({ path }) => path === NAME_FIELD);
  if (namePosition === -1)
    return { key, index: { fields: nonVectorFields, nameOrder: impliedNameOrder(nonVectorFields) } };
  const [lastField] = nonVectorFields.slice(namePosition);
  if (namePosition < nonVectorFields.length - 1 || lastField === undefined || lastField.kind === 'CONTAINS') {
    throw new Error(`${location}.fields[${namePosition}] is __name__, which may only be ordered, and last`);
  }
  return { key, index: { fields: nonVectorFields.slice(0, -1), nameOrder: lastField.kind } };
}

/**
 * Builds a vector index from its fields. `__name__` is left out, because it is optional: the real service inserts it
 * before the vector field.
 */
function vectorIndex(fields: readonly (IndexField | VectorField)[], location: string): VectorIndex {
  const lastField = fields.at(-1);
  const filterFields = fields.slice(0, -1).flatMap((field) => ('dimension' in field ? [] : [field]));
  if (lastField === undefined || !('dimension' in lastField) || filterFields.length < fields.length - 1) {
    throw new Error(`${location}.fields has a vectorConfig that is not in its last field`);
  }
  return { fields: filterFields.filter(({ path }) => path !== NAME_FIELD), ...lastField };
}

type VectorField = Readonly<{ path: string; dimension: number }>;

function parseField(value: unknown, location: string): IndexField | VectorField {
  const rawDefinition = expectObject(value, location, [
    'fieldPath',
    'order',
    'mode',
    'arrayConfig',
    'vectorConfig',
  ]);
  const path = formatFieldPath(expectFieldPath(rawDefinition['fieldPath'], `${location}.fieldPath`));
  const configKeys = Object.keys(rawDefinition).filter((name) => name !== 'fieldPath');
  if (configKeys.length !== 1)
    throw new Error(`${location} must have one of order, arrayConfig, vectorConfig`);
  if (rawDefinition['vectorConfig'] === undefined) return { path, kind: kindOf(rawDefinition, location) };
  const config = expectObject(rawDefinition['vectorConfig'], `${location}.vectorConfig`, [
    'dimension',
    'flat',
  ]);
  const dimension = Number(config['dimension']);
  if (!Number.isInteger(dimension) || dimension < 1 || dimension > MAX_VECTOR_DIMENSIONS) {
    const dimensionText = JSON.stringify(config['dimension']) ?? '(not set)';
    throw new Error(
      `${location}.vectorConfig.dimension is ${dimensionText}. Expected: 1 to ${MAX_VECTOR_DIMENSIONS}.`,
    );
  }
  return { path, dimension };
}

function parseOverride(
  value: unknown,
  location: string,
): Readonly<{ collectionGroup: string; key: string; indexes: readonly FieldIndex[] }> {
  const rawDefinition = expectObject(value, location, ['collectionGroup', 'fieldPath', 'indexes', 'ttl']);
  expectOneOf(rawDefinition['ttl'] ?? false, [true, false], `${location}.ttl`);
  const path = rawDefinition['fieldPath'];
  const name =
    path === ANY_FIELD ? ANY_FIELD : formatFieldPath(expectFieldPath(path, `${location}.fieldPath`));
  const collectionGroup = expectName(rawDefinition['collectionGroup'], `${location}.collectionGroup`);
  const key = overrideKey(collectionGroup, name);
  // A TTL policy without `indexes` keeps the automatic indexes.
  if (rawDefinition['indexes'] === undefined && rawDefinition['ttl'] !== undefined)
    return { collectionGroup, key, indexes: AUTOMATIC_INDEXES };
  const indexes = expectArray(rawDefinition['indexes'], `${location}.indexes`).map((each, i): FieldIndex => {
    const indexLocation = `${location}.indexes[${i}]`;
    const index = expectObject(each, indexLocation, ['order', 'arrayConfig', 'queryScope']);
    return {
      queryScope: expectOneOf(
        index['queryScope'] ?? 'COLLECTION',
        QUERY_SCOPES,
        `${indexLocation}.queryScope`,
      ),
      kind: kindOf(index, indexLocation),
    };
  });
  const uniqueIndexes = new Map(indexes.map((index) => [`${index.queryScope} ${index.kind}`, index]));
  return { collectionGroup, key, indexes: [...uniqueIndexes.values()] };
}

function kindOf(rawDefinition: Readonly<Record<string, unknown>>, location: string): IndexKind {
  if (rawDefinition['arrayConfig'] !== undefined)
    return expectOneOf(rawDefinition['arrayConfig'], ['CONTAINS'] as const, `${location}.arrayConfig`);
  if (rawDefinition['mode'] !== undefined)
    return expectOneOf(rawDefinition['mode'], SORT_ORDERS, `${location}.mode`);
  return expectOneOf(rawDefinition['order'], SORT_ORDERS, `${location}.order`);
}

function expectObject(
  value: unknown,
  location: string,
  allowedKeys: readonly string[],
): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new Error(`${location} is not an object`);
  const unknownKey = Object.keys(value).find((name) => !allowedKeys.includes(name));
  if (unknownKey !== undefined)
    throw new Error(`${location}.${unknownKey} is an unknown field. Expected: ${allowedKeys.join(', ')}.`);
  return value as Readonly<Record<string, unknown>>;
}

function expectArray(value: unknown, location: string): readonly unknown[] {
  if (value === undefined) return [];
  if (!Array.isArray(value)) throw new Error(`${location} is not a list`);
  return value;
}

function expectName(value: unknown, location: string): string {
  if (typeof value !== 'string' || value === '') throw new Error(`${location} is not a name`);
  return value;
}

function expectFieldPath(value: unknown, location: string): FieldPath {
  const text = expectName(value, location);
  try {
    const path = parseFieldPath(text);
    if (!isName(path) || text === NAME_FIELD) return path;
  } catch {
    // The error below also covers a path that does not parse.
  }
  throw new Error(`${location} is "${text}", which is not a field path`);
}

function expectOneOf<T>(value: unknown, allowedValues: readonly T[], location: string): T {
  const match = allowedValues.find((each) => each === value);
  if (match === undefined)
    throw new Error(
      `${location} is ${JSON.stringify(value) ?? '(not set)'}. Expected: ${allowedValues.join(', ')}.`,
    );
  return match;
}
