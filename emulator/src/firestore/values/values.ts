/**
 * Firestore values, in the same shape on the wire and in storage. A value is validated once on arrival and is immutable
 * afterwards. A type that a document cannot store is rejected with an error that names it, never silently dropped.
 */
import { invalidArgument } from '../../edge/status.ts';
import { isReserved } from './names.ts';
import { truncateToMicroseconds, type WireTimestamp } from './time.ts';

export type Fields = Readonly<Record<string, Value>>;
export type GeoPoint = Readonly<{ latitude: number; longitude: number }>;

export type Value =
  | Readonly<{ valueType: 'nullValue'; nullValue: 'NULL_VALUE' }>
  | Readonly<{ valueType: 'booleanValue'; booleanValue: boolean }>
  | Readonly<{ valueType: 'integerValue'; integerValue: string }>
  | Readonly<{ valueType: 'doubleValue'; doubleValue: number }>
  | Readonly<{ valueType: 'timestampValue'; timestampValue: WireTimestamp }>
  | Readonly<{ valueType: 'stringValue'; stringValue: string }>
  | Readonly<{ valueType: 'bytesValue'; bytesValue: Buffer }>
  | Readonly<{ valueType: 'referenceValue'; referenceValue: string }>
  | Readonly<{ valueType: 'geoPointValue'; geoPointValue: GeoPoint }>
  | Readonly<{ valueType: 'arrayValue'; arrayValue: Readonly<{ values: readonly Value[] }> }>
  | Readonly<{ valueType: 'mapValue'; mapValue: Readonly<{ fields: Fields }> }>;

export type ArrayOf = Extract<Value, { valueType: 'arrayValue' }>;

/** A value from the wire that has not been validated yet. */
export type WireValue = Value | Readonly<{ valueType?: string }> | null | undefined;

/** Maps and arrays may nest this deep (https://firebase.google.com/docs/firestore/quotas, 20 levels). */
const MAX_DEPTH = 20;
/** The maximum length of a field name in UTF-8 bytes (https://firebase.google.com/docs/firestore/quotas). */
const MAX_FIELD_NAME_BYTES = 1_500;
/**
 * The maximum number of dimensions of a vector embedding (https://firebase.google.com/docs/firestore/vector-search).
 */
export const MAX_VECTOR_DIMENSIONS = 2_048;

export const NULL: Value = { valueType: 'nullValue', nullValue: 'NULL_VALUE' };

export const arrayOf = (values: readonly Value[]): ArrayOf => ({
  valueType: 'arrayValue',
  arrayValue: { values },
});

/** Creates a fields object without a prototype, because a field may be named `constructor`. */
export function fieldsOf(entries: Iterable<readonly [string, Value]>): Fields {
  // Avoids `Object.create(null)`, because V8 stores such an object as a hash table, which takes three times as much
  // memory.
  const fields = Object.setPrototypeOf({}, null) as Record<string, Value>;
  for (const [name, value] of entries) fields[name] = value;
  return fields;
}

/** Validates a map of fields. Throws INVALID_ARGUMENT, with `location` as the location in the message. */
export function checkFields(
  fields: Readonly<Record<string, WireValue>>,
  location: string,
  depth = 0,
): Fields {
  const validatedEntries: [string, Value][] = [];
  for (const [name, value] of Object.entries(fields)) {
    checkFieldName(name, location);
    validatedEntries.push([name, checkValue(value, `${location}.${name}`, depth + 1)]);
  }
  return fieldsOf(validatedEntries);
}

export function checkFieldName(name: string, location: string): void {
  if (name === '') throw invalidArgument(`${location}: a field name may not be empty`);
  if (isReserved(name)) {
    throw invalidArgument(`${location}: the field name "${name}" matches the reserved pattern __.*__`);
  }
  if (Buffer.byteLength(name) > MAX_FIELD_NAME_BYTES) {
    throw invalidArgument(`${location}: a field name is longer than ${MAX_FIELD_NAME_BYTES} bytes`);
  }
}

/** Validates one value and truncates timestamps to microseconds, as the service does. Throws INVALID_ARGUMENT. */
export function checkValue(wireValue: WireValue, location: string, depth = 0): Value {
  if (!hasKnownType(wireValue)) {
    throw invalidArgument(
      `${location}: a value of type ${wireValue?.valueType ?? '(not set)'} is not accepted`,
    );
  }
  const isNested = wireValue.valueType === 'mapValue' || wireValue.valueType === 'arrayValue';
  if (isNested && depth > MAX_DEPTH) {
    throw invalidArgument(`${location}: maps and arrays nest deeper than ${MAX_DEPTH} levels`);
  }
  switch (wireValue.valueType) {
    case 'timestampValue':
      return {
        valueType: 'timestampValue',
        timestampValue: truncateToMicroseconds(wireValue.timestampValue, location),
      };
    case 'geoPointValue':
      return checkGeoPoint(wireValue.geoPointValue, location);
    case 'referenceValue':
      if (/^projects\/[^/]+\/databases\/[^/]+\/documents(\/[^/]+\/[^/]+)+$/.test(wireValue.referenceValue))
        return wireValue;
      throw invalidArgument(`${location}: "${wireValue.referenceValue}" is not the name of a document`);
    case 'arrayValue':
      return arrayOf(
        wireValue.arrayValue.values.map((value, i) => checkElement(value, `${location}[${i}]`, depth + 1)),
      );
    case 'mapValue':
      return checkMap(wireValue.mapValue.fields, location, depth);
    // Integers and strings, the most common types, are copied into smaller objects to save memory. The protobuf
    // decoder's objects reserve space for two unused properties.
    case 'integerValue':
      return { valueType: 'integerValue', integerValue: wireValue.integerValue };
    case 'stringValue':
      return { valueType: 'stringValue', stringValue: wireValue.stringValue };
    case 'nullValue':
    case 'booleanValue':
    case 'doubleValue':
    case 'bytesValue':
      return wireValue;
  }
}

/** The numbers of a vector embedding (a map that the client marks with `__type__`), or undefined. */
export function vectorOf(value: Value): readonly Value[] | undefined {
  if (value.valueType !== 'mapValue') return undefined;
  const { fields } = value.mapValue;
  const typeMarker = fields['__type__'];
  if (typeMarker?.valueType !== 'stringValue' || typeMarker.stringValue !== '__vector__') return undefined;
  const vectorElements = fields['value'];
  return vectorElements?.valueType === 'arrayValue' ? vectorElements.arrayValue.values : undefined;
}

const VALUE_TYPES: ReadonlySet<string> = new Set<Value['valueType']>([
  'nullValue',
  'booleanValue',
  'integerValue',
  'doubleValue',
  'timestampValue',
  'stringValue',
  'bytesValue',
  'referenceValue',
  'geoPointValue',
  'arrayValue',
  'mapValue',
]);

function hasKnownType(wireValue: WireValue): wireValue is Value {
  return typeof wireValue?.valueType === 'string' && VALUE_TYPES.has(wireValue.valueType);
}

function checkElement(wireValue: WireValue, location: string, depth: number): Value {
  if (wireValue?.valueType === 'arrayValue') {
    throw invalidArgument(`${location}: an array may not directly contain another array`);
  }
  return checkValue(wireValue, location, depth);
}

function checkGeoPoint(point: GeoPoint, location: string): Value {
  const { latitude, longitude } = point;
  if (!(Math.abs(latitude) <= 90))
    throw invalidArgument(`${location}: latitude ${latitude} is not within ±90`);
  if (!(Math.abs(longitude) <= 180)) {
    throw invalidArgument(`${location}: longitude ${longitude} is not within ±180`);
  }
  return { valueType: 'geoPointValue', geoPointValue: { latitude, longitude } };
}

/** A vector is the only map that may contain a reserved field name. */
function checkMap(fields: Readonly<Record<string, WireValue>>, location: string, depth: number): Value {
  if (!Object.hasOwn(fields, '__type__')) {
    return { valueType: 'mapValue', mapValue: { fields: checkFields(fields, location, depth) } };
  }
  const validatedFields = fieldsOf(
    Object.entries(fields).map(([name, value]) => [name, checkValue(value, location)]),
  );
  const map: Value = { valueType: 'mapValue', mapValue: { fields: validatedFields } };
  const vectorElements = vectorOf(map);
  const isValidVector =
    vectorElements !== undefined &&
    Object.keys(validatedFields).length === 2 &&
    vectorElements.length > 0 &&
    vectorElements.length <= MAX_VECTOR_DIMENSIONS &&
    vectorElements.every((value) => value.valueType === 'doubleValue');
  if (!isValidVector) {
    throw invalidArgument(
      `${location}: a map with __type__ must be a vector of 1 to ${MAX_VECTOR_DIMENSIONS} doubles`,
    );
  }
  return map;
}
