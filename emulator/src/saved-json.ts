/**
 * Readers for saved state, which may have been edited by hand. Each reader takes a value and its location, such as
 * `pubsub.subscriptions[2].ackDeadlineSeconds`. It returns the value in the servers' internal form, or throws a
 * one-line error that gives the location and the value. Unknown fields are rejected.
 */
import protobuf from 'protobufjs';
import { kindOf } from './edge/proto-json.ts';
import { StatusError } from './edge/status.ts';
import {
  type Duration,
  readDuration,
  readTimestamp,
  type Timestamp,
  writeDuration,
  writeTimestamp,
} from './edge/json-times.ts';
import { largeMap } from './large-map.ts';
import type { Steps } from './steps.ts';

/** `value` is undefined if the field is absent. */
export type Read<T> = (value: unknown, place: string) => T;
type Shape = Readonly<Record<string, Read<unknown>>>;

export class SavedError extends Error {
  constructor(message: string) {
    // Keep the message on one line, because a server's validation error may contain line breaks.
    super(message.replace(/\s*[\n\r\u2028\u2029]\s*/g, ' '));
    this.name = 'SavedError';
  }
}

const SHOWN = 100;

export function refused(place: string, value: unknown, accepted: string): SavedError {
  if (value === undefined) return new SavedError(`${place} is missing. Expected: ${accepted}.`);
  return new SavedError(`${place} is ${shown(value)}. Expected: ${accepted}.`);
}

function shown(value: unknown): string {
  let text: string;
  try {
    text = JSON.stringify(value) ?? String(value);
  } catch {
    // JSON.stringify throws for a cycle or a bigint.
    text = String(value);
  }
  return text.length > SHOWN ? `${text.slice(0, SHOWN)}…` : text;
}

/** Returns the location of a field within the object at `place`. */
export const at = (place: string, field: string): string =>
  /^[A-Za-z_][A-Za-z0-9_]*$/.test(field) ? `${place}.${field}` : `${place}[${JSON.stringify(field)}]`;

/** Runs a server validation, and rethrows its StatusError as a SavedError that starts with the location. */
export function accepted<T>(place: string, check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (error instanceof StatusError) throw new SavedError(`${place} is refused: ${error.message}`);
    throw error;
  }
}

/** Returns a reader for an object with these fields and no others. */
export function record<S extends Shape>(
  shape: S,
): Read<{ readonly [Field in keyof S]: ReturnType<S[Field]> }> {
  const fields = Object.entries(shape).map(([field, read]) => ({ field, read, place: at('', field) }));
  return (value, place) => {
    const given = object(value, place);
    for (const field of Object.keys(given)) {
      if (!Object.hasOwn(shape, field)) {
        const known = Object.keys(shape).join(', ') || 'no fields';
        throw new SavedError(`${at(place, field)} is an unknown field. Expected: ${known}.`);
      }
    }
    const found: Record<string, unknown> = {};
    for (const { field, read, place: suffix } of fields) {
      found[field] = read(Object.hasOwn(given, field) ? given[field] : undefined, place + suffix);
    }
    return found as { [Field in keyof S]: ReturnType<S[Field]> };
  };
}

export function object(value: unknown, place: string): Readonly<Record<string, unknown>> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
    return value as Readonly<Record<string, unknown>>;
  }
  throw refused(place, value, 'an object');
}

export function optional<T, U>(read: Read<T>, absent: U): Read<T | U> {
  return (value, place) => (value === undefined ? absent : read(value, place));
}

export function list<T>(read: Read<T>): Read<readonly T[]> {
  return (value, place) => {
    if (!Array.isArray(value)) throw refused(place, value, 'a list');
    return value.map((item, index) => read(item, `${place}[${index}]`));
  };
}

/** Reads one list item per step and passes it to `take` with its location. */
export type LongList<T> = (take: (item: T, place: string) => unknown) => Steps;

/**
 * Returns a reader for an optional list that may have millions of items. Items must be unique, by their `key` field if
 * `key` is given. They are only read and validated when the result is called.
 */
export function longList<T>(read: Read<T>, key?: keyof T & string): Read<LongList<T>> {
  return (value = [], place) => {
    if (!Array.isArray(value)) throw refused(place, value, 'a list');
    return function* (take) {
      const seen = largeMap<unknown, true>();
      for (let index = 0; index < value.length; index += 1) {
        const where = `${place}[${index}]`;
        const item = read(value[index], where);
        const name = key === undefined ? item : item[key];
        if (!seen.set(name, true))
          throw refused(key === undefined ? where : at(where, key), name, 'each one once');
        take(item, where);
        yield;
      }
    };
  };
}

/** Throws when two items of the list have the same key. */
export function assertUnique<T>(
  items: readonly T[],
  place: string,
  field: string,
  key: (item: T) => string,
): void {
  const seen = new Set<string>();
  items.forEach((item, index) => {
    const name = key(item);
    if (seen.has(name)) throw refused(`${place}[${index}]${field}`, name, 'each one once');
    seen.add(name);
  });
}

export const text: Read<string> = (value, place) => {
  if (typeof value === 'string') return value;
  throw refused(place, value, 'a string');
};

export const bool: Read<boolean> = (value, place) => {
  if (typeof value === 'boolean') return value;
  throw refused(place, value, 'true, false');
};

export function oneOf<Name extends string>(...names: readonly Name[]): Read<Name> {
  return (value, place) => {
    const found = names.find((name) => name === value);
    if (found === undefined) throw refused(place, value, names.join(', '));
    return found;
  };
}

export function whole(from: number, to: number): Read<number> {
  return (value, place) => {
    if (typeof value === 'number' && Number.isInteger(value) && value >= from && value <= to) return value;
    throw refused(place, value, `an integer from ${from} to ${to}`);
  };
}

export const number: Read<number> = (value, place) => {
  if (typeof value === 'number' && Number.isFinite(value)) return value;
  throw refused(place, value, 'a number');
};

/** Reads an object whose values are strings. */
export const strings: Read<Readonly<Record<string, string>>> = (value, place) => {
  const given = object(value, place);
  for (const [name, each] of Object.entries(given)) {
    if (typeof each !== 'string') throw refused(at(place, name), each, 'a string');
  }
  return { ...given } as Record<string, string>;
};

export const bytes: Read<Buffer> = (value, place) => {
  if (typeof value === 'string' && value.length % 4 === 0) {
    const decoded = Buffer.from(value, 'base64');
    // Decoding skips invalid characters, so detect them by checking the decoded length.
    const padding = value.endsWith('==') ? 2 : value.endsWith('=') ? 1 : 0;
    if (decoded.length === (value.length / 4) * 3 - padding) return decoded;
  }
  throw refused(place, value, 'base64');
};

export const time: Read<Timestamp> = (value, place) => {
  const read = typeof value === 'string' ? readTimestamp(value) : undefined;
  if (read !== undefined) return read;
  throw refused(place, value, 'a time as in 2030-01-31T23:59:59.123Z');
};

/** Reads a timestamp as milliseconds since the epoch. */
export const timeMs: Read<number> = (value, place) => {
  const { seconds, nanos } = time(value, place);
  return Number(seconds) * 1000 + nanos / 1_000_000;
};

export const duration: Read<Duration> = (value, place) => {
  const read = typeof value === 'string' ? readDuration(value) : undefined;
  if (read !== undefined) return read;
  throw refused(place, value, 'a duration in seconds as in 10s or 0.5s');
};

const BY_KIND: Readonly<Record<string, readonly [Read<unknown>, absent: unknown]>> = {
  string: [text, ''],
  bool: [bool, false],
  int32: [whole(0, 2 ** 31 - 1), 0],
  Timestamp: [time, null],
  Duration: [duration, null],
};

/**
 * Returns a reader for each field of a protobuf type. They convert Google's JSON format to the form that a method
 * receives in a request.
 */
export function shapeOf<Message>(type: protobuf.Type): {
  [Field in keyof Message]-?: Read<Required<Message>[Field]>;
} {
  const readers = type.fieldsArray.flatMap((field) => {
    // Other field types only occur in settings that the servers reject.
    const [read, absent] = field.map ? [strings, {}] : (readerOf(field) ?? []);
    if (read === undefined) return [];
    return [
      [
        field.name,
        field.repeated ? optional(list(read), []) : optional(read, field.partOf ? undefined : absent),
      ],
    ];
  });
  return Object.fromEntries(readers);
}

function readerOf(field: protobuf.Field): (typeof BY_KIND)[string] | undefined {
  const { resolvedType: type } = field;
  if (type instanceof protobuf.Enum) return [oneOf(...Object.keys(type.values)), type.valuesById[0]];
  return type && kindOf(field) === 'message'
    ? [record(shapeOf<Record<string, unknown>>(type)), null]
    : BY_KIND[kindOf(field)];
}

/** Formats milliseconds since the epoch as RFC 3339, with microsecond precision. */
export const writeMs = (ms: number): string => writeMicros(Math.floor(ms * 1000));

/** Formats microseconds since the epoch as RFC 3339. */
export function writeMicros(micros: number): string {
  const seconds = Math.floor(micros / 1_000_000);
  return writeTimestamp({ seconds: String(seconds), nanos: (micros - seconds * 1_000_000) * 1000 });
}

export { writeDuration, writeTimestamp };

/**
 * Returns a list whose items are converted while it is written (see large-json.ts). The items must not change until
 * then.
 */
export const lazily = <T>(
  items: readonly T[],
  save: (item: T, index: number) => unknown,
): Iterable<unknown> => (items.length === 0 ? [] : items.values().map(save));

/** Returns the fields without those that are empty, false, zero or unset. */
export function meaningful(fields: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const kept: Record<string, unknown> = {};
  for (const name in fields) if (!isEmpty(fields[name])) kept[name] = fields[name];
  return kept;
}

function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === false || value === '' || value === 0) return true;
  return Array.isArray(value) && value.length === 0;
}
