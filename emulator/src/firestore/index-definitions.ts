/**
 * Validates and normalizes the definitions in `firestore.indexes.json`
 * (https://firebase.google.com/docs/reference/firestore/indexes). Each error gives the location of the invalid value.
 */
import { type FieldPath, formatFieldPath, isName, NAME, parseFieldPath } from './field-path.ts';
import { MAX_VECTOR_DIMENSIONS } from './values.ts';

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
   * Returns a field's single-field indexes: those of an override on the field, a parent or `*`, or otherwise the
   * automatic ones.
   */
  ofField(collectionGroup: string, path: FieldPath): readonly FieldIndex[];
}>;

/**
 * The indexes of a field without an override (https://firebase.google.com/docs/firestore/query-data/index-overview).
 */
const AUTOMATIC: readonly FieldIndex[] = (['ASCENDING', 'DESCENDING', 'CONTAINS'] as const).map((kind) => ({
  queryScope: 'COLLECTION',
  kind,
}));

const SCOPES = ['COLLECTION', 'COLLECTION_GROUP'] as const;
const ORDERS = ['ASCENDING', 'DESCENDING'] as const;
const ANY_FIELD = '*';
/** The maximum number of fields in a composite index (https://cloud.google.com/firestore/quotas). */
const MAX_FIELDS = 100;

/** Throws a one-line error for definitions that the real service would reject. */
export function parseDefinitions(definitions: unknown, where: string): IndexDefinitions {
  const file = objectOf(definitions, where, ['indexes', 'fieldOverrides']);
  const composites = new Map<string, Index[]>();
  const vectors = new Map<string, VectorIndex[]>();
  for (const [i, each] of listOf(file['indexes'], `${where}.indexes`).entries()) {
    const { key, index } = parseComposite(each, `${where}.indexes[${i}]`);
    if ('dimension' in index) vectors.set(key, [...(vectors.get(key) ?? []), index]);
    else composites.set(key, [...(composites.get(key) ?? []), index]);
  }
  const overrides = new Map<string, readonly FieldIndex[]>();
  const overridden = new Set<string>();
  for (const [i, each] of listOf(file['fieldOverrides'], `${where}.fieldOverrides`).entries()) {
    const at = `${where}.fieldOverrides[${i}]`;
    const { collectionGroup, key, indexes } = parseOverride(each, at);
    if (overrides.has(key)) throw new Error(`${at} is the second one of its field`);
    overrides.set(key, indexes);
    overridden.add(collectionGroup);
  }
  return {
    composites: (collectionGroup, queryScope) => composites.get(`${queryScope} ${collectionGroup}`) ?? [],
    vectors: (collectionGroup, queryScope) => vectors.get(`${queryScope} ${collectionGroup}`) ?? [],
    ofField(collectionGroup, path) {
      if (!overridden.has(collectionGroup)) return AUTOMATIC;
      for (let length = path.length; length > 0; length--) {
        const found = overrides.get(keyOf(collectionGroup, formatFieldPath(path.slice(0, length))));
        if (found !== undefined) return found;
      }
      return overrides.get(keyOf(collectionGroup, ANY_FIELD)) ?? AUTOMATIC;
    },
  };
}

/** `__name__` has the direction of the last field unless the index lists it explicitly. */
export const impliedNameOrder = (fields: readonly IndexField[]): Order =>
  fields.at(-1)?.kind === 'DESCENDING' ? 'DESCENDING' : 'ASCENDING';

const keyOf = (collectionGroup: string, path: string): string => `${collectionGroup}/${path}`;

function parseComposite(value: unknown, at: string): Readonly<{ key: string; index: Index | VectorIndex }> {
  const raw = objectOf(value, at, [
    'collectionGroup',
    'queryScope',
    'fields',
    'apiScope',
    'density',
    'multikey',
    'unique',
  ]);
  oneOf(raw['apiScope'] ?? 'ANY_API', ['ANY_API'], `${at}.apiScope`);
  oneOf(raw['density'] ?? 'SPARSE_ALL', ['SPARSE_ALL'], `${at}.density`);
  oneOf(raw['multikey'] ?? false, [false], `${at}.multikey`);
  oneOf(raw['unique'] ?? false, [false], `${at}.unique`);
  const key = `${oneOf(raw['queryScope'], SCOPES, `${at}.queryScope`)} ${textOf(raw['collectionGroup'], `${at}.collectionGroup`)}`;
  const fields = listOf(raw['fields'], `${at}.fields`).map((each, i) =>
    parseField(each, `${at}.fields[${i}]`),
  );
  if (fields.length === 0) throw new Error(`${at}.fields is empty`);
  if (fields.length > MAX_FIELDS) {
    throw new Error(`${at}.fields has ${fields.length} fields. Expected: at most ${MAX_FIELDS}.`);
  }
  const known = fields.flatMap((field) => ('dimension' in field ? [] : [field]));
  if (known.filter(({ kind }) => kind === 'CONTAINS').length > 1) {
    throw new Error(`${at}.fields has two fields with arrayConfig. Expected: at most one.`);
  }
  if (known.length < fields.length) return { key, index: vectorIndex(fields, at) };
  const named = known.findIndex(({ path }) => path === NAME);
  if (named === -1) return { key, index: { fields: known, nameOrder: impliedNameOrder(known) } };
  const [last] = known.slice(named);
  if (named < known.length - 1 || last === undefined || last.kind === 'CONTAINS') {
    throw new Error(`${at}.fields[${named}] is __name__, which may only be ordered, and last`);
  }
  return { key, index: { fields: known.slice(0, -1), nameOrder: last.kind } };
}

/** Drops `__name__`, because the real service inserts it before the vector field if it is omitted. */
function vectorIndex(fields: readonly (IndexField | VectorField)[], at: string): VectorIndex {
  const last = fields.at(-1);
  const others = fields.slice(0, -1).flatMap((field) => ('dimension' in field ? [] : [field]));
  if (last === undefined || !('dimension' in last) || others.length < fields.length - 1) {
    throw new Error(`${at}.fields has a vectorConfig that is not in its last field`);
  }
  return { fields: others.filter(({ path }) => path !== NAME), ...last };
}

type VectorField = Readonly<{ path: string; dimension: number }>;

function parseField(value: unknown, at: string): IndexField | VectorField {
  const raw = objectOf(value, at, ['fieldPath', 'order', 'mode', 'arrayConfig', 'vectorConfig']);
  const path = formatFieldPath(pathOf(raw['fieldPath'], `${at}.fieldPath`));
  const set = Object.keys(raw).filter((name) => name !== 'fieldPath');
  if (set.length !== 1) throw new Error(`${at} must have one of order, arrayConfig, vectorConfig`);
  if (raw['vectorConfig'] === undefined) return { path, kind: kindOf(raw, at) };
  const config = objectOf(raw['vectorConfig'], `${at}.vectorConfig`, ['dimension', 'flat']);
  const dimension = Number(config['dimension']);
  if (!Number.isInteger(dimension) || dimension < 1 || dimension > MAX_VECTOR_DIMENSIONS) {
    const shown = JSON.stringify(config['dimension']) ?? '(not set)';
    throw new Error(`${at}.vectorConfig.dimension is ${shown}. Expected: 1 to ${MAX_VECTOR_DIMENSIONS}.`);
  }
  return { path, dimension };
}

function parseOverride(
  value: unknown,
  at: string,
): Readonly<{ collectionGroup: string; key: string; indexes: readonly FieldIndex[] }> {
  const raw = objectOf(value, at, ['collectionGroup', 'fieldPath', 'indexes', 'ttl']);
  oneOf(raw['ttl'] ?? false, [true, false], `${at}.ttl`);
  const path = raw['fieldPath'];
  const name = path === ANY_FIELD ? ANY_FIELD : formatFieldPath(pathOf(path, `${at}.fieldPath`));
  const collectionGroup = textOf(raw['collectionGroup'], `${at}.collectionGroup`);
  const key = keyOf(collectionGroup, name);
  // A TTL policy without `indexes` keeps the automatic indexes.
  if (raw['indexes'] === undefined && raw['ttl'] !== undefined)
    return { collectionGroup, key, indexes: AUTOMATIC };
  const indexes = listOf(raw['indexes'], `${at}.indexes`).map((each, i): FieldIndex => {
    const place = `${at}.indexes[${i}]`;
    const index = objectOf(each, place, ['order', 'arrayConfig', 'queryScope']);
    return {
      queryScope: oneOf(index['queryScope'] ?? 'COLLECTION', SCOPES, `${place}.queryScope`),
      kind: kindOf(index, place),
    };
  });
  const unique = new Map(indexes.map((index) => [`${index.queryScope} ${index.kind}`, index]));
  return { collectionGroup, key, indexes: [...unique.values()] };
}

function kindOf(raw: Readonly<Record<string, unknown>>, at: string): IndexKind {
  if (raw['arrayConfig'] !== undefined)
    return oneOf(raw['arrayConfig'], ['CONTAINS'] as const, `${at}.arrayConfig`);
  if (raw['mode'] !== undefined) return oneOf(raw['mode'], ORDERS, `${at}.mode`);
  return oneOf(raw['order'], ORDERS, `${at}.order`);
}

function objectOf(value: unknown, at: string, names: readonly string[]): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new Error(`${at} is not an object`);
  const unknown = Object.keys(value).find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new Error(`${at}.${unknown} is an unknown field. Expected: ${names.join(', ')}.`);
  return value as Readonly<Record<string, unknown>>;
}

function listOf(value: unknown, at: string): readonly unknown[] {
  if (value === undefined) return [];
  if (!Array.isArray(value)) throw new Error(`${at} is not a list`);
  return value;
}

function textOf(value: unknown, at: string): string {
  if (typeof value !== 'string' || value === '') throw new Error(`${at} is not a name`);
  return value;
}

function pathOf(value: unknown, at: string): FieldPath {
  const text = textOf(value, at);
  try {
    const path = parseFieldPath(text);
    if (!isName(path) || text === NAME) return path;
  } catch {
    // The error below also covers a path that does not parse.
  }
  throw new Error(`${at} is "${text}", which is not a field path`);
}

function oneOf<T>(value: unknown, accepted: readonly T[], at: string): T {
  const found = accepted.find((each) => each === value);
  if (found === undefined)
    throw new Error(`${at} is ${JSON.stringify(value) ?? '(not set)'}. Expected: ${accepted.join(', ')}.`);
  return found;
}
