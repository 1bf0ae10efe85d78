/**
 * JSON that may be longer than the longest string of V8 (512 MB), as a saved state of a million messages is. It is written
 * in pieces and read from bytes. In what is written, an iterator stands for a list whose items are made one by one;
 * it gives undefined for an item that it passes over, so that a piece can end there.
 */
import { isObject } from './edge/proto-json.ts';
import { checkJsonDepth, MAX_DOCUMENT_DEPTH } from './input/index.js';
import type { Steps } from './steps.ts';

/** Of text, what one piece gathers: a millisecond of work, and many times that while V8 marks a large heap. */
const PIECE = 32 * 1024;
/** A piece also ends after so many tokens, which may be empty. */
const TOKENS = 2_000;
/** Values up to this many bytes go to JSON.parse as a whole. */
const WHOLE = 64 * 1024;

/** The value with arrays for its iterators, which it uses up. Their items are plain already. */
export function toPlain<T>(value: T): T {
  if (value instanceof Iterator) return value.filter((item) => item !== undefined).toArray() as T;
  if (Array.isArray(value)) return value.map(toPlain) as T;
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, toPlain(each)])) as T;
}

/** `JSON.stringify(toPlain(value))` and a line end, in pieces. */
export function* jsonPieces(value: unknown): Generator<string> {
  let piece = '';
  let count = 0;
  for (const token of tokens(value)) {
    piece += token;
    if (piece.length < PIECE && ++count % TOKENS !== 0) continue;
    yield piece;
    piece = '';
  }
  yield `${piece}\n`;
}

function* tokens(value: unknown): Generator<string> {
  let comma = '';
  if (value instanceof Iterator || Array.isArray(value)) {
    yield '[';
    for (const item of value) {
      yield item === undefined ? '' : comma;
      if (item === undefined) continue;
      yield* Array.isArray(value) ? tokens(item) : [JSON.stringify(item)];
      comma = ',';
    }
    yield ']';
  } else if (isObject(value)) {
    yield '{';
    for (const [name, each] of Object.entries(value)) {
      if (each === undefined) continue;
      yield `${comma}${JSON.stringify(name)}:`;
      yield* tokens(each);
      comma = ',';
    }
    yield '}';
  } else yield JSON.stringify(value);
}

const [QUOTE, BACKSLASH, COMMA, COLON, OPEN_LIST, CLOSE_LIST, OPEN_OBJECT, CLOSE_OBJECT] =
  Buffer.from('"\\,:[]{}');
const WHITE_SPACE: ReadonlySet<number | undefined> = new Set(Buffer.from(' \t\r\n'));

/** `JSON.parse` of UTF-8 of any length: a long list or object is parsed member by member. Throws for invalid or deeply nested JSON. */
export function* parseLargeJson(bytes: Buffer, whole = WHOLE): Steps<unknown> {
  if (bytes.length <= whole) return parseChecked(bytes);
  let at = 0;
  let depth = 0;
  const unexpected = (): SyntaxError => new SyntaxError(`Unexpected token or end of JSON at byte ${at}`);
  const peek = (): number | undefined => {
    while (WHITE_SPACE.has(bytes[at])) at += 1;
    return bytes[at];
  };
  const take = (byte: number | undefined): boolean => {
    if (peek() !== byte) return false;
    at += 1;
    return true;
  };

  function* value(): Steps<unknown> {
    const first = peek();
    const start = at;
    const isNested = first === OPEN_LIST || first === OPEN_OBJECT;
    const end = endOfValue(bytes, start, isNested ? start + whole : bytes.length);
    yield;
    if (!isNested || end < start + whole) {
      at = end;
      return parseValue(bytes, start, end);
    }
    at += 1;
    if (++depth > MAX_DOCUMENT_DEPTH)
      throw new SyntaxError(`it is nested more than ${MAX_DOCUMENT_DEPTH} levels deep`);
    const nested =
      first === OPEN_LIST
        ? yield* members(value, CLOSE_LIST)
        : Object.fromEntries(yield* members(property, CLOSE_OBJECT));
    depth -= 1;
    return nested;
  }
  function* property(): Steps<[string, unknown]> {
    const name = yield* value();
    if (typeof name !== 'string' || !take(COLON)) throw unexpected();
    return [name, yield* value()];
  }
  function* members<T>(member: () => Steps<T>, close: number | undefined): Steps<T[]> {
    const all: T[] = [];
    while (!take(close)) {
      if (all.length > 0 && !take(COMMA)) throw unexpected();
      all.push(yield* member());
    }
    return all;
  }

  const parsed = yield* value();
  if (peek() !== undefined) throw unexpected();
  return parsed;
}

function parseChecked(bytes: Buffer): unknown {
  checkJsonDepth(bytes, 'it', MAX_DOCUMENT_DEPTH);
  return JSON.parse(bytes.toString());
}

/** V8 counts the position and the line of an error from `start`. */
function parseValue(bytes: Buffer, start: number, end: number): unknown {
  try {
    return parseChecked(bytes.subarray(start, end));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new SyntaxError(`in the value at byte ${start}: ${error.message}`, { cause: error });
  }
}

/** The place of the separator or closing bracket behind the value that begins at `start`, or `limit` if that comes first. */
function endOfValue(bytes: Buffer, start: number, limit: number): number {
  const end = Math.min(limit, bytes.length);
  for (let at = start, depth = 0, inString = false; at < end; at += 1) {
    const byte = bytes[at];
    if (byte === QUOTE) inString = !inString;
    else if (inString) at += byte === BACKSLASH ? 1 : 0;
    else if (byte === OPEN_LIST || byte === OPEN_OBJECT) depth += 1;
    else if (byte === CLOSE_LIST || byte === CLOSE_OBJECT) {
      if (depth-- === 0) return at;
    } else if (depth === 0 && (byte === COMMA || byte === COLON)) return at;
  }
  return end;
}
