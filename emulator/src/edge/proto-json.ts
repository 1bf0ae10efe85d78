/**
 * Converts messages to and from proto3 JSON (https://protobuf.dev/programming-guides/json), using their descriptors.
 * Parsing is strict: invalid input throws INVALID_ARGUMENT with the real service's message. Both JSON and proto field
 * names are accepted, and null means an absent field.
 */
import protobuf from 'protobufjs';
import { readDuration, readTimestamp, type Timestamp, writeDuration, writeTimestamp } from './json-times.ts';
import { invalidArgument, type StatusError } from './status.ts';

type Message = Record<string, unknown>;

export const snakeCase = (name: string): string =>
  name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);

export const camelCase = (name: string): string =>
  name.replace(/_([a-z0-9])/g, (_, letter: string) => letter.toUpperCase());

/** A scalar type (`int32`), the name of a well-known type (`Timestamp`), `enum` or `message`. */
export function kindOf({ type, resolvedType }: protobuf.Field): string {
  if (resolvedType === null) return type;
  if (resolvedType.parent?.name === 'protobuf') return resolvedType.name;
  return resolvedType instanceof protobuf.Enum ? 'enum' : 'message';
}

/** Returns the field at a path such as `retry_config.maxAttempts`, or undefined if there is none. */
export function fieldAt(type: protobuf.Type, path: string): protobuf.Field | undefined {
  const [name = '', ...remainingSegments] = camelCase(path).split('.');
  const field = Object.hasOwn(type.fields, name) ? type.fields[name] : undefined;
  if (field === undefined || remainingSegments.length === 0) return field;
  return kindOf(field) === 'message'
    ? fieldAt(field.resolvedType as protobuf.Type, remainingSegments.join('.'))
    : undefined;
}

/** Converts JSON to the form that the serializer accepts. `fieldPath` is the current field path, for error messages. */
export function fromJson(type: protobuf.Type, json: unknown, fieldPath = ''): Message {
  if (!isObject(json)) throw invalidValue(json, fieldPath);
  const message: Message = {};
  const locationSuffix = fieldPath === '' ? '' : ` at '${fieldPath}'`;
  for (const [name, value] of Object.entries(json)) {
    const field = name.includes('.') ? undefined : fieldAt(type, name);
    if (field === undefined) {
      throw invalidPayload(`Unknown name ${JSON.stringify(name)}${locationSuffix}: Cannot find field.`);
    }
    if (value === null && kindOf(field) !== 'NullValue') continue;
    if (field.partOf?.oneof.some((oneofMember) => oneofMember in message)) {
      throw invalidPayload(`Oneof field '${snakeCase(field.partOf.name)}'${locationSuffix} is already set.`);
    }
    message[field.name] = readField(field, value, `${fieldPath}${fieldPath && '.'}${snakeCase(field.name)}`);
  }
  return message;
}

function readField(field: protobuf.Field, json: unknown, fieldPath: string): unknown {
  const readItem = (item: unknown): unknown => {
    const value = readValue(field, item, fieldPath);
    if (value === undefined) throw invalidValue(item, fieldPath);
    return value;
  };
  if (!field.map && !field.repeated) return readItem(json);
  if (field.map && isObject(json)) return mapValues(json, readItem);
  if (field.repeated && Array.isArray(json)) return json.map(readItem);
  throw invalidValue(json, fieldPath);
}

/** Returns undefined if the value does not have the field's type. */
function readValue(field: protobuf.Field, json: unknown, fieldPath: string): unknown {
  const { resolvedType: type } = field;
  const kind = kindOf(field);
  if (type instanceof protobuf.Enum) {
    const enumInput = kind === 'NullValue' ? (json ?? 0) : json;
    return Object.entries(type.values).find(
      ([name, number]) => enumInput === name || enumInput === number,
    )?.[0];
  }
  if (type !== null && kind === 'message') return fromJson(type, json, fieldPath);
  const wrappedField = wrappedFieldOf(field);
  if (wrappedField !== undefined) return { value: readField(wrappedField, json, fieldPath) };
  if (kind === 'bool' && typeof json === 'boolean') return json;
  if (typeof json === 'number') return NUMBER_READERS[kind]?.(Object.is(json, -0) ? '-0' : String(json));
  return typeof json === 'string' ? (NUMBER_READERS[kind] ?? STRING_READERS[kind])?.(json) : undefined;
}

type ReadersByKind = Readonly<Record<string, (text: string) => unknown>>;

const fitsInBits = (bits: number, text: string): boolean =>
  /^-?\d{1,19}$/.test(text) && BigInt.asIntN(bits, BigInt(text)) === BigInt(text);

const NUMBER_READERS: ReadersByKind = {
  int32: (text) => (fitsInBits(32, text) ? Number(text) : undefined),
  int64: (text) => (fitsInBits(64, text) ? text : undefined),
  double: (text) =>
    /^(?:NaN|-?Infinity|-?\d+(?:\.\d*)?(?:[eE][+-]?\d+)?)$/.test(text) ? Number(text) : undefined,
};

const STRING_READERS: ReadersByKind = {
  string: (text) => text,
  /** Google's guide to pulling over REST sends `"returnImmediately": "false"`. */
  bool: (text) => [true, false].find((value) => String(value) === text),
  /** Accepts standard and URL-safe base64, with or without padding. */
  bytes(text) {
    const base64Digits = text.replace(/={1,2}$/, '');
    if (/[^A-Za-z0-9+/_-]/.test(base64Digits) || base64Digits.length % 4 === 1) return undefined;
    return base64Digits.length < text.length && text.length % 4 !== 0
      ? undefined
      : Buffer.from(text, 'base64');
  },
  Timestamp: readTimestamp,
  Duration: readDuration,
  FieldMask: (text) => ({ paths: text === '' ? [] : text.split(',').map((path) => snakeCase(path.trim())) }),
};

/** Converts a deserialized message to JSON. Fields with default values are omitted, except in a oneof. */
export function toJson(type: protobuf.Type, message: object, enumsAsInts = false): Message {
  const json: Message = {};
  for (const field of type.fieldsArray) {
    const value = (message as Message)[field.name];
    if (value === null || value === undefined || (field.partOf === null && isDefault(field, value))) continue;
    const writeItem = (item: unknown): unknown => writeValue(field, item, enumsAsInts);
    if (field.map) json[field.name] = mapValues(value, writeItem);
    else json[field.name] = Array.isArray(value) ? value.map(writeItem) : writeItem(value);
  }
  return json;
}

function isDefault({ map, type, resolvedType }: protobuf.Field, value: NonNullable<unknown>): boolean {
  if (map) return Object.keys(value).length === 0;
  if (Array.isArray(value) || value instanceof Uint8Array) return value.length === 0;
  if (resolvedType instanceof protobuf.Enum) return value === resolvedType.valuesById[0];
  return value === '' || value === 0 || value === false || (type === 'int64' && value === '0');
}

function writeValue(field: protobuf.Field, value: unknown, enumsAsInts: boolean): unknown {
  const { resolvedType: type } = field;
  const kind = kindOf(field);
  if (kind === 'NullValue') return null;
  if (kind === 'Timestamp') return writeTimestamp(value as Timestamp);
  if (kind === 'Duration') return writeDuration(value as Timestamp);
  if (kind === 'bytes') return (value as Buffer).toString('base64');
  if (kind === 'double' && Object.is(value, -0)) return '-0';
  if (kind === 'double' && !Number.isFinite(value)) return String(value);
  if (type === null) return value;
  if (type instanceof protobuf.Enum) return enumsAsInts ? type.values[value as string] : value;
  if (wrappedFieldOf(field) !== undefined) return (value as Message)['value'];
  const json = toJson(type, value as object, enumsAsInts);
  if (kind === 'Struct') return json['fields'] ?? {};
  if (kind === 'ListValue') return json['values'] ?? [];
  return kind === 'Value' ? Object.values(json)[0] : json;
}

/** Returns the value field of a wrapper type such as Int32Value, which JSON represents without the wrapper. */
const wrappedFieldOf = (field: protobuf.Field): protobuf.Field | undefined =>
  field.resolvedType instanceof protobuf.Type && kindOf(field).endsWith('Value')
    ? field.resolvedType.fields['value']
    : undefined;

export const isObject = (json: unknown): json is Message =>
  typeof json === 'object' && json !== null && !Array.isArray(json);

const mapValues = (map: object, transform: (value: unknown) => unknown): Message =>
  Object.fromEntries(Object.entries(map).map(([key, value]) => [key, transform(value)]));

export const invalidPayload = (reason: string): StatusError =>
  invalidArgument(`Invalid JSON payload received. ${reason}`);

const invalidValue = (json: unknown, fieldPath: string): StatusError =>
  fieldPath === ''
    ? invalidPayload('The root must be an object.')
    : invalidArgument(`Invalid value at '${fieldPath}', ${JSON.stringify(json)?.slice(0, 200)}`);
