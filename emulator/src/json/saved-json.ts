/**
 * Readers for saved state, which may have been edited by hand. Each reader takes a value and its location, such as
 * `pubsub.subscriptions[2].ackDeadlineSeconds`. It returns the value in the servers' internal form, or throws a
 * one-line error that gives the location and the value. Unknown fields are rejected.
 */
import protobuf from 'protobufjs';
import { kindOf } from '../edge/proto-json.ts';
import { StatusError } from '../edge/status.ts';
import {
  type Duration,
  readDuration,
  readTimestamp,
  type Timestamp,
  writeDuration,
  writeTimestamp,
} from '../edge/json-times.ts';
import { largeMap } from '../collections/large-map.ts';
import type { Steps } from '../collections/steps.ts';

/** Validates and converts one value of a saved state. `value` is undefined if the field is absent. */
export type Reader<T> = (value: unknown, location: string) => T;
type FieldReaders = Readonly<Record<string, Reader<unknown>>>;

export class SavedError extends Error {
  constructor(message: string) {
    // Keep the message on one line, because a server's validation error may contain line breaks.
    super(message.replace(/\s*[\n\r\u2028\u2029]\s*/g, ' '));
    this.name = 'SavedError';
  }
}

const MAX_PREVIEW_LENGTH = 100;

export function invalidValueError(location: string, value: unknown, expected: string): SavedError {
  if (value === undefined) return new SavedError(`${location} is missing. Expected: ${expected}.`);
  return new SavedError(`${location} is ${previewValue(value)}. Expected: ${expected}.`);
}

function previewValue(value: unknown): string {
  let text: string;
  try {
    text = JSON.stringify(value) ?? String(value);
  } catch {
    // JSON.stringify throws for a cycle or a bigint.
    text = String(value);
  }
  return text.length > MAX_PREVIEW_LENGTH ? `${text.slice(0, MAX_PREVIEW_LENGTH)}…` : text;
}

/** Returns the location of a field within the object at `location`, for error messages. */
export const fieldLocation = (location: string, field: string): string =>
  /^[A-Za-z_][A-Za-z0-9_]*$/.test(field) ? `${location}.${field}` : `${location}[${JSON.stringify(field)}]`;

/** Runs a server validation, and rethrows its StatusError as a SavedError that starts with the location. */
export function checkAtLocation<T>(location: string, validate: () => T): T {
  try {
    return validate();
  } catch (error) {
    if (error instanceof StatusError) throw new SavedError(`${location} is refused: ${error.message}`);
    throw error;
  }
}

/** Returns a reader for an object with these fields and no others. */
export function record<S extends FieldReaders>(
  shape: S,
): Reader<{ readonly [Field in keyof S]: ReturnType<S[Field]> }> {
  const fields = Object.entries(shape).map(([field, read]) => ({
    field,
    read,
    place: fieldLocation('', field),
  }));
  return (value, location) => {
    const input = object(value, location);
    for (const field of Object.keys(input)) {
      if (!Object.hasOwn(shape, field)) {
        const allowedFields = Object.keys(shape).join(', ') || 'no fields';
        throw new SavedError(
          `${fieldLocation(location, field)} is an unknown field. Expected: ${allowedFields}.`,
        );
      }
    }
    const parsedFields: Record<string, unknown> = {};
    for (const { field, read, place: suffix } of fields) {
      parsedFields[field] = read(Object.hasOwn(input, field) ? input[field] : undefined, location + suffix);
    }
    return parsedFields as { [Field in keyof S]: ReturnType<S[Field]> };
  };
}

export function object(value: unknown, location: string): Readonly<Record<string, unknown>> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
    return value as Readonly<Record<string, unknown>>;
  }
  throw invalidValueError(location, value, 'an object');
}

export function optional<T, U>(read: Reader<T>, fallback: U): Reader<T | U> {
  return (value, location) => (value === undefined ? fallback : read(value, location));
}

export function list<T>(read: Reader<T>): Reader<readonly T[]> {
  return (value, location) => {
    if (!Array.isArray(value)) throw invalidValueError(location, value, 'a list');
    return value.map((item, index) => read(item, `${location}[${index}]`));
  };
}

/** A generator that reads a list, yielding after each item. It passes each item and its location to `onItem`. */
export type LongList<T> = (onItem: (item: T, location: string) => unknown) => Steps;

/**
 * Returns a reader for an optional list that may have millions of items. The reader returns a generator function, and
 * the items are only validated when that generator runs. Items must be unique. If `key` is given, they are compared by
 * that field.
 */
export function longList<T>(read: Reader<T>, key?: keyof T & string): Reader<LongList<T>> {
  return (value = [], location) => {
    if (!Array.isArray(value)) throw invalidValueError(location, value, 'a list');
    return function* (onItem) {
      const seenKeys = largeMap<unknown, true>();
      for (let index = 0; index < value.length; index += 1) {
        const itemLocation = `${location}[${index}]`;
        const item = read(value[index], itemLocation);
        const name = key === undefined ? item : item[key];
        if (!seenKeys.set(name, true))
          throw invalidValueError(
            key === undefined ? itemLocation : fieldLocation(itemLocation, key),
            name,
            'each one once',
          );
        onItem(item, itemLocation);
        yield;
      }
    };
  };
}

/** Throws when two items of the list have the same key. */
export function assertUnique<T>(
  items: readonly T[],
  location: string,
  field: string,
  key: (item: T) => string,
): void {
  const seenKeys = new Set<string>();
  items.forEach((item, index) => {
    const name = key(item);
    if (seenKeys.has(name)) throw invalidValueError(`${location}[${index}]${field}`, name, 'each one once');
    seenKeys.add(name);
  });
}

export const text: Reader<string> = (value, location) => {
  if (typeof value === 'string') return value;
  throw invalidValueError(location, value, 'a string');
};

export const bool: Reader<boolean> = (value, location) => {
  if (typeof value === 'boolean') return value;
  throw invalidValueError(location, value, 'true, false');
};

export function oneOf<Name extends string>(...names: readonly Name[]): Reader<Name> {
  return (value, location) => {
    const matchingName = names.find((name) => name === value);
    if (matchingName === undefined) throw invalidValueError(location, value, names.join(', '));
    return matchingName;
  };
}

export function integerBetween(min: number, max: number): Reader<number> {
  return (value, location) => {
    if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value;
    throw invalidValueError(location, value, `an integer from ${min} to ${max}`);
  };
}

export const number: Reader<number> = (value, location) => {
  if (typeof value === 'number' && Number.isFinite(value)) return value;
  throw invalidValueError(location, value, 'a number');
};

/** Reads an object whose values are strings. */
export const strings: Reader<Readonly<Record<string, string>>> = (value, location) => {
  const input = object(value, location);
  for (const [name, fieldValue] of Object.entries(input)) {
    if (typeof fieldValue !== 'string')
      throw invalidValueError(fieldLocation(location, name), fieldValue, 'a string');
  }
  return { ...input } as Record<string, string>;
};

export const bytes: Reader<Buffer> = (value, location) => {
  if (typeof value === 'string' && value.length % 4 === 0) {
    const decodedBytes = Buffer.from(value, 'base64');
    // Decoding skips invalid characters, so detect them by checking the decoded length.
    const padding = value.endsWith('==') ? 2 : value.endsWith('=') ? 1 : 0;
    if (decodedBytes.length === (value.length / 4) * 3 - padding) return decodedBytes;
  }
  throw invalidValueError(location, value, 'base64');
};

export const time: Reader<Timestamp> = (value, location) => {
  const parsedTime = typeof value === 'string' ? readTimestamp(value) : undefined;
  if (parsedTime !== undefined) return parsedTime;
  throw invalidValueError(location, value, 'a time as in 2030-01-31T23:59:59.123Z');
};

/** Reads a timestamp as milliseconds since the epoch. */
export const timeMs: Reader<number> = (value, location) => {
  const { seconds, nanos } = time(value, location);
  return Number(seconds) * 1000 + nanos / 1_000_000;
};

export const duration: Reader<Duration> = (value, location) => {
  const parsedDuration = typeof value === 'string' ? readDuration(value) : undefined;
  if (parsedDuration !== undefined) return parsedDuration;
  throw invalidValueError(location, value, 'a duration in seconds as in 10s or 0.5s');
};

const READERS_BY_KIND: Readonly<Record<string, readonly [Reader<unknown>, absent: unknown]>> = {
  string: [text, ''],
  bool: [bool, false],
  int32: [integerBetween(0, 2 ** 31 - 1), 0],
  Timestamp: [time, null],
  Duration: [duration, null],
};

/**
 * Returns a reader for each field of a protobuf type. The readers convert Google's JSON format to the objects that gRPC
 * handlers receive.
 */
export function fieldReadersOf<Message>(type: protobuf.Type): {
  [Field in keyof Message]-?: Reader<Required<Message>[Field]>;
} {
  const readers = type.fieldsArray.flatMap((field) => {
    // Skip fields without a reader. Their types only occur in settings that the servers reject.
    const [read, fallback] = field.map ? [strings, {}] : (readerOf(field) ?? []);
    if (read === undefined) return [];
    return [
      [
        field.name,
        field.repeated ? optional(list(read), []) : optional(read, field.partOf ? undefined : fallback),
      ],
    ];
  });
  return Object.fromEntries(readers);
}

function readerOf(field: protobuf.Field): (typeof READERS_BY_KIND)[string] | undefined {
  const { resolvedType: type } = field;
  if (type instanceof protobuf.Enum) return [oneOf(...Object.keys(type.values)), type.valuesById[0]];
  return type && kindOf(field) === 'message'
    ? [record(fieldReadersOf<Record<string, unknown>>(type)), null]
    : READERS_BY_KIND[kindOf(field)];
}

/** Formats milliseconds since the epoch as RFC 3339, with microsecond precision. */
export const formatEpochMs = (ms: number): string => formatEpochMicros(Math.floor(ms * 1000));

/** Formats microseconds since the epoch as RFC 3339. */
export function formatEpochMicros(micros: number): string {
  const seconds = Math.floor(micros / 1_000_000);
  return writeTimestamp({ seconds: String(seconds), nanos: (micros - seconds * 1_000_000) * 1000 });
}

export { writeDuration, writeTimestamp };

/**
 * Returns an iterable that converts each item only when the JSON is written (see large-json.ts). The items must not
 * change until then.
 */
export const mapLazily = <T>(
  items: readonly T[],
  convertItem: (item: T, index: number) => unknown,
): Iterable<unknown> => (items.length === 0 ? [] : items.values().map(convertItem));

/** Returns the fields without those that are empty, false, zero or unset. */
export function omitEmptyFields(fields: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const nonEmptyFields: Record<string, unknown> = {};
  for (const name in fields) if (!isEmpty(fields[name])) nonEmptyFields[name] = fields[name];
  return nonEmptyFields;
}

function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === false || value === '' || value === 0) return true;
  return Array.isArray(value) && value.length === 0;
}
