/**
 * Firestore's order over all values, and the equality that follows from it: null, booleans, numbers (NaN first,
 * integers and doubles mixed and compared exactly), timestamps, strings (by UTF-8), bytes, references, geo points,
 * arrays, vectors, maps (https://firebase.google.com/docs/firestore/manage-data/data-types).
 */
import { type DocumentName, idOf, numericId } from './names.ts';
import type { WireTimestamp } from './time.ts';
import { type Fields, type GeoPoint, type Value, vectorOf } from './values.ts';

const TYPE_SORT_RANK: Readonly<Record<Value['valueType'], number>> = {
  nullValue: 0,
  booleanValue: 1,
  integerValue: 2,
  doubleValue: 2,
  timestampValue: 3,
  stringValue: 4,
  bytesValue: 5,
  referenceValue: 6,
  geoPointValue: 7,
  arrayValue: 8,
  mapValue: 10,
};
const VECTOR_RANK = 9;
const SLASH = 0x2f;

/** Returns the sort position of the value's type. A range filter never matches values of a different rank. */
export function rankOf(value: Value): number {
  return value.valueType === 'mapValue' && vectorOf(value) !== undefined
    ? VECTOR_RANK
    : TYPE_SORT_RANK[value.valueType];
}

/**
 * Returns a negative number, zero or a positive number. Zero means equal in Firestore: 3 equals 3.0, NaN equals NaN,
 * and 0 equals -0.
 */
export function compareValues(a: Value, b: Value): number {
  if (a.valueType === 'integerValue' && b.valueType === 'integerValue') {
    return compareNumbers(numberOf(a), numberOf(b));
  }
  const rankDifference = rankOf(a) - rankOf(b);
  if (rankDifference !== 0) return rankDifference;
  switch (a.valueType) {
    case 'nullValue':
      return 0;
    case 'booleanValue':
      return b.valueType === a.valueType ? Number(a.booleanValue) - Number(b.booleanValue) : 0;
    case 'integerValue':
    case 'doubleValue':
      return compareNumbers(numberOf(a), numberOf(b));
    case 'timestampValue':
      return b.valueType === a.valueType ? compareTimes(a.timestampValue, b.timestampValue) : 0;
    case 'stringValue':
      return b.valueType === a.valueType ? compareStrings(a.stringValue, b.stringValue) : 0;
    case 'bytesValue':
      return b.valueType === a.valueType ? Buffer.compare(a.bytesValue, b.bytesValue) : 0;
    case 'referenceValue':
      if (b.valueType !== a.valueType) return 0;
      return comparePaths(a.referenceValue, b.referenceValue);
    case 'geoPointValue':
      return b.valueType === a.valueType ? compareGeoPoints(a.geoPointValue, b.geoPointValue) : 0;
    case 'arrayValue':
      return b.valueType === a.valueType ? compareArrays(a.arrayValue.values, b.arrayValue.values) : 0;
    case 'mapValue':
      return b.valueType === a.valueType ? compareMaps(a, b) : 0;
  }
}

export const equalValues = (a: Value, b: Value): boolean => compareValues(a, b) === 0;

/** Compares by UTF-8 bytes, which is code point order. UTF-16 order differs from it only for surrogates. */
export function compareStrings(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let i = 0; i < length; i++) {
    const leftCode = a.charCodeAt(i);
    const rightCode = b.charCodeAt(i);
    if (leftCode === rightCode) continue;
    const isLeftSurrogate = leftCode >= 0xd800 && leftCode <= 0xdfff;
    const isRightSurrogate = rightCode >= 0xd800 && rightCode <= 0xdfff;
    return isLeftSurrogate === isRightSurrogate ? leftCode - rightCode : isLeftSurrogate ? 1 : -1;
  }
  return a.length - b.length;
}

/** Compares the names of two documents in the same database. */
export const compareNames = (a: DocumentName, b: DocumentName): number =>
  a.collection === b.collection ? compareIds(idOf(a), idOf(b)) : comparePaths(a.full, b.full);

/** Compares paths segment by segment. Numeric IDs (`__id7__`) sort first, by number. */
export function comparePaths(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  /** The offset of the first segment that may differ. */
  let start = 0;
  for (let i = 0; i < length && a.charCodeAt(i) === b.charCodeAt(i); i++) {
    if (a.charCodeAt(i) === SLASH) start = i + 1;
  }
  return compareIds(segmentAt(a, start), segmentAt(b, start)) || a.length - b.length;
}

/** Returns a numeric value as a number, or as a bigint if a double might lose precision. */
export function numberOf(value: Value): number | bigint {
  if (value.valueType === 'doubleValue') return value.doubleValue;
  if (value.valueType !== 'integerValue') return Number.NaN;
  return value.integerValue.length <= 15 ? Number(value.integerValue) : BigInt(value.integerValue);
}

export function compareNumbers(a: number | bigint, b: number | bigint): number {
  const isLeftNaN = Number.isNaN(a);
  const isRightNaN = Number.isNaN(b);
  if (isLeftNaN || isRightNaN) return Number(isRightNaN) - Number(isLeftNaN);
  // A bigint and a number compare exactly in JavaScript.
  return a < b ? -1 : a > b ? 1 : 0;
}

function segmentAt(path: string, start: number): string {
  const end = path.indexOf('/', start);
  return path.slice(start, end === -1 ? path.length : end);
}

function compareIds(a: string, b: string): number {
  if (a === b) return 0;
  const leftNumber = numericId(a);
  const rightNumber = numericId(b);
  if (leftNumber === undefined && rightNumber === undefined) return compareStrings(a, b);
  if (leftNumber === undefined || rightNumber === undefined) return leftNumber === undefined ? 1 : -1;
  return leftNumber < rightNumber ? -1 : leftNumber > rightNumber ? 1 : 0;
}

function compareTimes(a: WireTimestamp, b: WireTimestamp): number {
  return Number(a.seconds) - Number(b.seconds) || a.nanos - b.nanos;
}

function compareGeoPoints(a: GeoPoint, b: GeoPoint): number {
  return a.latitude - b.latitude || a.longitude - b.longitude;
}

function compareArrays(a: readonly Value[], b: readonly Value[]): number {
  for (const [i, leftElement] of a.entries()) {
    const rightElement = b[i];
    if (rightElement === undefined) return 1;
    const comparison = compareValues(leftElement, rightElement);
    if (comparison !== 0) return comparison;
  }
  return a.length - b.length;
}

function compareMaps(a: Value, b: Value): number {
  const leftVector = vectorOf(a);
  const rightVector = vectorOf(b);
  if (leftVector !== undefined && rightVector !== undefined)
    return leftVector.length - rightVector.length || compareArrays(leftVector, rightVector);
  if (a.valueType !== 'mapValue' || b.valueType !== 'mapValue') return 0;
  return compareFields(a.mapValue.fields, b.mapValue.fields);
}

function compareFields(a: Fields, b: Fields): number {
  const names = Object.keys(a).sort(compareStrings);
  const otherNames = Object.keys(b).sort(compareStrings);
  for (const [i, name] of names.entries()) {
    const otherName = otherNames[i];
    const leftValue = a[name];
    const rightValue = otherName === undefined ? undefined : b[otherName];
    if (otherName === undefined || leftValue === undefined || rightValue === undefined) return 1;
    const comparison = compareStrings(name, otherName) || compareValues(leftValue, rightValue);
    if (comparison !== 0) return comparison;
  }
  return names.length - otherNames.length;
}
