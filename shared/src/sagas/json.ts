/**
 * Encodes and decodes command and reply bodies, which are UTF-8 JSON or empty. An integer that a number would round is
 * read as a bigint and written with the same digits.
 */
import { PermanentError } from '../core/errors.ts';
import { encodeLeniently } from '../core/lenient-json.ts';
import type { Message } from '../core/message.ts';
import { encodeJson, JsonError, parseJson, rawJson, readJson } from '../input/json.ts';

/** Throws PermanentError `INVALID_DATA` for a value that JSON would change, such as a Map or NaN. A bigint becomes digits. */
export const jsonOf = (what: string, value: unknown): string =>
  orInvalid(() => encodeJson(value, what, () => true));

/** A smaller bigint would be read back as a number. */
const isLarge = (value: bigint): boolean => !Number.isSafeInteger(Number(value));

/** Encodes a saga's data, command or reply. Throws PermanentError `INVALID_DATA` if it has no JSON text or nests too deeply. */
export const sagaJsonOf = (what: string, value: unknown): string =>
  orInvalid(() => encodeLeniently(value, what, isLarge));

/** Returns a message's data as JSON text, or '' if there is none. Throws PermanentError `INVALID_DATA`. */
export function jsonText({ data }: Pick<Message, 'data'>, what = 'the data'): string {
  if (data.length === 0) return '';
  orInvalid(() => readJson(data, what, JSON.parse));
  return new TextDecoder().decode(data);
}

/** Returns undefined for an empty string. `onLargeInteger` converts the digits of an integer that a number would round. */
export const valueOf = (
  text: string | undefined,
  onLargeInteger: (digits: string) => unknown = BigInt,
): unknown => (text === undefined || text === '' ? undefined : parseJson(text, onLargeInteger));

/** Like `valueOf`, but `JSON.stringify` can write the result. */
export const printableValueOf = (text: string): unknown => valueOf(text, rawJson);

function orInvalid<Result>(convert: () => Result): Result {
  try {
    return convert();
  } catch (cause) {
    if (!(cause instanceof JsonError)) throw cause;
    throw new PermanentError('INVALID_DATA', `${cause.message}. Expected: a JSON value.`, { cause });
  }
}
