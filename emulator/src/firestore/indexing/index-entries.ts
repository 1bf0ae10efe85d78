/**
 * Pure functions that compute the number and size of a document's index entries by the real service's rules
 * (https://firebase.google.com/docs/firestore/query-data/index-overview#index_entries and
 * https://firebase.google.com/docs/firestore/storage-size#index-entry-size). They cover single-field indexes, including
 * overrides, and the defined composite indexes. Vector indexes are not counted.
 */
import { type FieldPath, getField, parseFieldPath } from '../values/field-path.ts';
import type { Index, IndexDefinitions, QueryScope } from './index-definitions.ts';
import { collectionIdOf, type DocumentName, pathOf } from '../values/names.ts';
import { compareValues } from '../values/order.ts';
import { nameSize, valueSize } from '../values/size.ts';
import { type Fields, type Value, vectorOf } from '../values/values.ts';

export type IndexUsage = Readonly<{
  count: number;
  /** The total size of all entries. */
  bytes: number;
  largest: Readonly<{ bytes: number; fields: readonly string[] }>;
}>;

/**
 * The maximum size of an indexed value. Longer values are truncated, including whole arrays and maps
 * (https://firebase.google.com/docs/firestore/quotas#indexes: "Maximum size of an indexed field value: 1500 bytes.
 * Field values over 1500 bytes are truncated"). Another page says that they are rejected
 * (https://docs.cloud.google.com/firestore/native/docs/understand-error-codes), but users do not observe that.
 */
const MAX_INDEXED_BYTES = 1_500;
/**
 * Upper limits on single-field index entries. Each of the two query scopes can add an ascending and a descending entry
 * per field, and an array-contains entry per array element.
 */
const MAX_ENTRIES_PER_FIELD = 4;
const MAX_ENTRIES_PER_ELEMENT = 2;
/** The maximum number of UTF-8 bytes per UTF-16 code unit. */
const MAX_UTF8_BYTES = 3;
const QUERY_SCOPES: readonly QueryScope[] = ['COLLECTION', 'COLLECTION_GROUP'];

export const hasComposites = (definitions: IndexDefinitions, name: DocumentName): boolean =>
  QUERY_SCOPES.some((scope) => definitions.composites(collectionIdOf(name), scope).length > 0);

/** Returns an upper bound for `indexUsage`, computed only from the numbers of fields and elements. */
export function indexUsageAtMost(
  definitions: IndexDefinitions,
  name: DocumentName,
  fields: Fields,
  documentBytes: number,
): IndexUsage {
  const maxValueBytes = Math.min(MAX_INDEXED_BYTES, documentBytes);
  const { count, longestPath, longestArray } = fieldBoundsOf(fields, 0);
  const indexes = QUERY_SCOPES.flatMap((scope) => definitions.composites(collectionIdOf(name), scope));
  const maxIndexFields = indexes.reduce((maxFields, index) => Math.max(maxFields, index.fields.length), 1);
  const maxEntries = count + indexes.length * Math.max(1, longestArray);
  const maxEntryBytes = 2 * nameSize(pathOf(name)) + 48 + longestPath + maxIndexFields * maxValueBytes;
  return {
    count: maxEntries,
    bytes: maxEntries * maxEntryBytes,
    largest: { bytes: maxEntryBytes, fields: [] },
  };
}

/**
 * `elementsOf` selects the array elements that get an entry. Pass `distinctElements` for the exact usage, or return
 * more elements for an upper bound.
 */
export function indexUsage(
  definitions: IndexDefinitions,
  name: DocumentName,
  fields: Fields,
  elementsOf: (values: readonly Value[]) => readonly Value[],
): IndexUsage {
  const collectionGroup = collectionIdOf(name);
  const nameBytes = nameSize(pathOf(name));
  // A document of a root collection has no parent.
  const parentEnd = name.collection.lastIndexOf('/');
  const nameAndParentBytes =
    nameBytes + (parentEnd === -1 ? 0 : nameSize(name.collection.slice(0, parentEnd)));
  let entryCount = 0;
  let totalBytes = 0;
  let largestEntry: IndexUsage['largest'] = { bytes: 0, fields: [] };
  const addEntry = (size: number, paths: readonly string[]): void => {
    entryCount += 1;
    totalBytes += size;
    if (size > largestEntry.bytes) largestEntry = { bytes: size, fields: paths };
  };

  const addSingleFieldEntries = (nestedFields: Fields, parent: FieldPath, parentBytes: number): void => {
    for (const [key, value] of Object.entries(nestedFields)) {
      const path = [...parent, key];
      // Each path segment takes one extra byte: the period before it or, for the first segment, the overhead of a
      // string.
      const pathBytes = parentBytes + Buffer.byteLength(key) + 1;
      const fieldPaths = [path.join('.')];
      for (const { queryScope, kind } of definitions.ofField(collectionGroup, path)) {
        const overhead = (queryScope === 'COLLECTION' ? nameAndParentBytes + 32 : nameBytes + 48) + pathBytes;
        if (kind !== 'CONTAINS') addEntry(overhead + indexedSize(value), fieldPaths);
        else if (value.valueType === 'arrayValue') {
          for (const each of elementsOf(value.arrayValue.values))
            addEntry(overhead + indexedSize(each), fieldPaths);
        }
      }
      if (isMap(value)) addSingleFieldEntries(value.mapValue.fields, path, pathBytes);
    }
  };

  const addComposite = (index: Index, overhead: number): void => {
    const fieldPaths = index.fields.map(({ path }) => path);
    let orderedBytes = overhead;
    let elements: readonly Value[] | undefined;
    for (const { path, kind } of index.fields) {
      const value = getField(fields, parseFieldPath(path));
      // A document without one of the fields is not in the index.
      if (value === undefined) return;
      if (kind !== 'CONTAINS') orderedBytes += indexedSize(value);
      else if (value.valueType === 'arrayValue') elements = value.arrayValue.values;
      else return;
    }
    if (elements === undefined) addEntry(orderedBytes, fieldPaths);
    else for (const each of elementsOf(elements)) addEntry(orderedBytes + indexedSize(each), fieldPaths);
  };

  addSingleFieldEntries(fields, [], 0);
  for (const index of definitions.composites(collectionGroup, 'COLLECTION'))
    addComposite(index, nameAndParentBytes + 32);
  for (const index of definitions.composites(collectionGroup, 'COLLECTION_GROUP'))
    addComposite(index, nameBytes + 32);
  return { count: entryCount, bytes: totalBytes, largest: largestEntry };
}

/** Removes duplicates, because equal elements of an array share one index entry. */
export function distinctElements(values: readonly Value[]): readonly Value[] {
  const sortedValues = [...values].sort(compareValues);
  return sortedValues.filter((value, i) => {
    const previousValue = sortedValues[i - 1];
    return previousValue === undefined || compareValues(previousValue, value) !== 0;
  });
}

const indexedSize = (value: Value): number => Math.min(MAX_INDEXED_BYTES, valueSize(value, ''));

/** A vector is indexed as a single value, not as a map. */
const isMap = (value: Value): value is Extract<Value, { valueType: 'mapValue' }> =>
  value.valueType === 'mapValue' && vectorOf(value) === undefined;

type FieldBounds = Readonly<{ count: number; longestPath: number; longestArray: number }>;

/** Returns upper bounds for the single-field entry count, the path size in bytes and the array length. */
function fieldBoundsOf(fields: Fields, parentBytes: number): FieldBounds {
  let entryCount = 0;
  let longestPath = 0;
  let longestArray = 0;
  for (const key in fields) {
    const value = fields[key];
    if (value === undefined) continue;
    const pathBytes = parentBytes + MAX_UTF8_BYTES * key.length + 1;
    entryCount += MAX_ENTRIES_PER_FIELD;
    longestPath = Math.max(longestPath, pathBytes);
    if (value.valueType === 'arrayValue') {
      const { length } = value.arrayValue.values;
      entryCount += MAX_ENTRIES_PER_ELEMENT * length;
      longestArray = Math.max(longestArray, length);
    } else if (value.valueType === 'mapValue') {
      const nestedBounds = fieldBoundsOf(value.mapValue.fields, pathBytes);
      entryCount += nestedBounds.count;
      longestPath = Math.max(longestPath, nestedBounds.longestPath);
      longestArray = Math.max(longestArray, nestedBounds.longestArray);
    }
  }
  return { count: entryCount, longestPath, longestArray };
}
