/** Encodes and decodes command and reply bodies, which are UTF-8 JSON or empty. */
import { PermanentError } from '../core/errors.ts';
import { decodeJson, encodeJson, JsonError } from '../input/json.ts';
import type { Message } from '../core/message.ts';

/** Throws PermanentError `INVALID_DATA` for a value that JSON would change, such as a Map or NaN, or that nests too deeply. */
export const jsonOf = (what: string, value: unknown): string => orInvalid(() => encodeJson(value, what));

/** Returns a message's data as JSON text, or '' if there is none. Throws PermanentError `INVALID_DATA`. */
export function jsonText({ data }: Pick<Message, 'data'>, what = 'the data'): string {
  if (data.length === 0) return '';
  orInvalid(() => decodeJson(data, what));
  return new TextDecoder().decode(data);
}

/** Returns undefined for an empty string. */
export const valueOf = (text: string | undefined): unknown =>
  text === undefined || text === '' ? undefined : JSON.parse(text);

function orInvalid<Result>(convert: () => Result): Result {
  try {
    return convert();
  } catch (cause) {
    if (!(cause instanceof JsonError)) throw cause;
    throw new PermanentError('INVALID_DATA', `${cause.message}. Expected: a JSON value.`, { cause });
  }
}
