/**
 * Converts Firestore values to and from Google's JSON format without loss, for example `{ "integerValue": "7" }`. A
 * double that JSON cannot represent is written as a string: "NaN", "Infinity", "-Infinity" or "-0".
 */
import {
  checkAtLocation,
  fieldLocation,
  bool,
  bytes,
  list,
  object,
  type Reader,
  record,
  invalidValueError,
  SavedError,
  text,
  time,
  writeTimestamp,
} from '../json/saved-json.ts';
import { arrayOf, checkFieldName, checkValue, type Fields, fieldsOf, type Value } from './values/values.ts';

/** Limits the recursion when reading. It is higher than the nesting depth that the store accepts. */
const MAX_DEPTH = 500;
/** The field that marks a vector. A vector is the only map that may contain a reserved field name. */
const VECTOR_MARKER_FIELD = '__type__';
const [INT64_MIN, INT64_MAX] = [-(2n ** 63n), 2n ** 63n - 1n];

export const saveFields = (fields: Fields): object =>
  Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, saveValue(value)]));

function saveValue(value: Value): object {
  switch (value.valueType) {
    case 'nullValue':
      return { nullValue: null };
    case 'booleanValue':
      return { booleanValue: value.booleanValue };
    case 'integerValue':
      return { integerValue: value.integerValue };
    case 'doubleValue':
      return { doubleValue: saveDouble(value.doubleValue) };
    case 'timestampValue':
      return { timestampValue: writeTimestamp(value.timestampValue) };
    case 'stringValue':
      return { stringValue: value.stringValue };
    case 'bytesValue':
      return { bytesValue: value.bytesValue.toString('base64') };
    case 'referenceValue':
      return { referenceValue: value.referenceValue };
    case 'geoPointValue': {
      const { latitude, longitude } = value.geoPointValue;
      return { geoPointValue: { latitude: saveDouble(latitude), longitude: saveDouble(longitude) } };
    }
    case 'arrayValue':
      return { arrayValue: { values: value.arrayValue.values.map(saveValue) } };
    case 'mapValue':
      return { mapValue: { fields: saveFields(value.mapValue.fields) } };
  }
}

function saveDouble(value: number): number | string {
  if (Object.is(value, -0)) return '-0';
  return Number.isFinite(value) ? value : String(value);
}

export const fields: Reader<Fields> = (value, location) => readFields(value, location, 0);

function readFields(value: unknown, location: string, depth: number): Fields {
  const rawFields = object(value, location);
  const isVector = depth > 0 && Object.hasOwn(rawFields, VECTOR_MARKER_FIELD);
  return fieldsOf(
    Object.entries(rawFields).map(([name, each]) => {
      if (!(isVector && name === VECTOR_MARKER_FIELD))
        checkAtLocation(location, () => checkFieldName(name, 'fields'));
      return [name, readValue(each, fieldLocation(location, name), depth + 1)];
    }),
  );
}

function readValue(json: unknown, location: string, depth: number): Value {
  if (depth > MAX_DEPTH)
    throw new SavedError(`${location.slice(0, 100)}… is nested more than ${MAX_DEPTH} deep`);
  const [[kind, value] = ['', undefined], ...extraEntries] = Object.entries(object(json, location));
  const valueReader = Object.hasOwn(VALUE_READERS, kind) ? VALUE_READERS[kind] : undefined;
  if (valueReader === undefined || extraEntries.length > 0) {
    throw invalidValueError(location, json, `an object with one of ${Object.keys(VALUE_READERS).join(', ')}`);
  }
  return valueReader(value, fieldLocation(location, kind), depth);
}

const readDouble: Reader<number> = (value, location) => {
  if (typeof value === 'number') return value;
  const specialValue = ['NaN', 'Infinity', '-Infinity', '-0'].find((name) => name === value);
  if (specialValue === undefined)
    throw invalidValueError(location, value, 'a number, "NaN", "Infinity", "-Infinity", "-0"');
  return Number(specialValue);
};

const readInteger: Reader<string> = (value, location) => {
  const parsedInteger =
    typeof value === 'string' && /^(?:0|-?[1-9]\d{0,18})$/.test(value) ? BigInt(value) : undefined;
  if (parsedInteger !== undefined && parsedInteger >= INT64_MIN && parsedInteger <= INT64_MAX)
    return String(parsedInteger);
  throw invalidValueError(location, value, 'a string with a whole number of 64 bits');
};

const GEO_POINT_SCHEMA = record({ latitude: readDouble, longitude: readDouble });
const ARRAY_SCHEMA = record({ values: list((value) => value) });
const MAP_SCHEMA = record({ fields: (value) => value });

/**
 * One reader per value type. A value that the service does not allow in a document is rejected with the service's error
 * message.
 */
const VALUE_READERS: Readonly<Record<string, (value: unknown, location: string, depth: number) => Value>> = {
  nullValue(value, location) {
    if (value !== null) throw invalidValueError(location, value, 'null');
    return { valueType: 'nullValue', nullValue: 'NULL_VALUE' };
  },
  booleanValue: (value, location) => ({ valueType: 'booleanValue', booleanValue: bool(value, location) }),
  integerValue: (value, location) => ({
    valueType: 'integerValue',
    integerValue: readInteger(value, location),
  }),
  doubleValue: (value, location) => ({ valueType: 'doubleValue', doubleValue: readDouble(value, location) }),
  timestampValue: (value, location) =>
    validateValue({ valueType: 'timestampValue', timestampValue: time(value, location) }, location),
  stringValue: (value, location) => ({ valueType: 'stringValue', stringValue: text(value, location) }),
  bytesValue: (value, location) => ({ valueType: 'bytesValue', bytesValue: bytes(value, location) }),
  referenceValue: (value, location) =>
    validateValue({ valueType: 'referenceValue', referenceValue: text(value, location) }, location),
  geoPointValue: (value, location) =>
    validateValue({ valueType: 'geoPointValue', geoPointValue: GEO_POINT_SCHEMA(value, location) }, location),
  arrayValue: (value, location, depth) =>
    arrayOf(
      ARRAY_SCHEMA(value, location).values.map((each, index) => {
        const element = readValue(each, `${location}.values[${index}]`, depth + 1);
        if (element.valueType !== 'arrayValue') return element;
        throw new SavedError(`${location}.values[${index}] is an array. Expected: any value but an array.`);
      }),
    ),
  mapValue: (value, location, depth) => ({
    valueType: 'mapValue',
    mapValue: { fields: readFields(MAP_SCHEMA(value, location).fields, `${location}.fields`, depth) },
  }),
};

const validateValue = (value: Value, location: string): Value =>
  checkAtLocation(location, () => checkValue(value, 'the value'));
