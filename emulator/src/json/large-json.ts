/**
 * Writes and parses JSON that may exceed V8's maximum string length (512 MB), such as a saved state with a million
 * messages. It is written in chunks and parsed from bytes. When writing, an iterator represents a lazily produced list.
 * The iterator yields undefined for a skipped item, which lets a chunk end at that point.
 */
import { isObject } from '../edge/proto-json.ts';
import { checkJsonDepth, MAX_DOCUMENT_DEPTH } from '../../../shared/src/input/index.ts';
import type { Steps } from '../collections/steps.ts';

/**
 * The target length of an output chunk. Building a chunk takes about a millisecond, or much longer while the garbage
 * collector is marking a large heap.
 */
const CHUNK_LENGTH = 32 * 1024;
/**
 * The maximum number of tokens per chunk. The length limit is not enough, because skipped list items produce empty
 * tokens.
 */
const MAX_TOKENS_PER_CHUNK = 2_000;
/** Values up to this many bytes are parsed with a single JSON.parse call. */
const MAX_DIRECT_PARSE_BYTES = 64 * 1024;

/** Returns the value with its iterators consumed into arrays. The iterators' items must already be plain data. */
export function toPlain<T>(value: T): T {
  if (value instanceof Iterator) return value.filter((item) => item !== undefined).toArray() as T;
  if (Array.isArray(value)) return value.map(toPlain) as T;
  if (!isObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, toPlain(each)])) as T;
}

/** Yields `JSON.stringify(toPlain(value))` and a trailing newline, in chunks. */
export function* jsonPieces(value: unknown): Generator<string> {
  let piece = '';
  let tokenCount = 0;
  for (const token of generateTokens(value)) {
    piece += token;
    if (piece.length < CHUNK_LENGTH && ++tokenCount % MAX_TOKENS_PER_CHUNK !== 0) continue;
    yield piece;
    piece = '';
  }
  yield `${piece}\n`;
}

function* generateTokens(value: unknown): Generator<string> {
  let separator = '';
  if (value instanceof Iterator || Array.isArray(value)) {
    yield '[';
    for (const item of value) {
      yield item === undefined ? '' : separator;
      if (item === undefined) continue;
      yield* Array.isArray(value) ? generateTokens(item) : [JSON.stringify(item)];
      separator = ',';
    }
    yield ']';
  } else if (isObject(value)) {
    yield '{';
    for (const [name, each] of Object.entries(value)) {
      if (each === undefined) continue;
      yield `${separator}${JSON.stringify(name)}:`;
      yield* generateTokens(each);
      separator = ',';
    }
    yield '}';
  } else yield JSON.stringify(value);
}

const [QUOTE, BACKSLASH, COMMA, COLON, OPEN_LIST, CLOSE_LIST, OPEN_OBJECT, CLOSE_OBJECT] =
  Buffer.from('"\\,:[]{}');
const WHITE_SPACE: ReadonlySet<number | undefined> = new Set(Buffer.from(' \t\r\n'));

/**
 * Like `JSON.parse`, for UTF-8 bytes of any length. A large array or object is parsed one member at a time. Throws for
 * invalid or too deeply nested JSON.
 */
export function* parseLargeJson(bytes: Buffer, maxDirectBytes = MAX_DIRECT_PARSE_BYTES): Steps<unknown> {
  if (bytes.length <= maxDirectBytes) return parseWithDepthCheck(bytes);
  let offset = 0;
  let depth = 0;
  const unexpectedTokenError = (): SyntaxError =>
    new SyntaxError(`Unexpected token or end of JSON at byte ${offset}`);
  const peekByte = (): number | undefined => {
    while (WHITE_SPACE.has(bytes[offset])) offset += 1;
    return bytes[offset];
  };
  const consumeByte = (byte: number | undefined): boolean => {
    if (peekByte() !== byte) return false;
    offset += 1;
    return true;
  };

  function* value(): Steps<unknown> {
    const firstByte = peekByte();
    const start = offset;
    const isNested = firstByte === OPEN_LIST || firstByte === OPEN_OBJECT;
    const end = endOfValue(bytes, start, isNested ? start + maxDirectBytes : bytes.length);
    yield;
    if (!isNested || end < start + maxDirectBytes) {
      offset = end;
      return parseValue(bytes, start, end);
    }
    offset += 1;
    if (++depth > MAX_DOCUMENT_DEPTH)
      throw new SyntaxError(`it is nested more than ${MAX_DOCUMENT_DEPTH} levels deep`);
    const nestedValue =
      firstByte === OPEN_LIST
        ? yield* parseMembers(value, CLOSE_LIST)
        : Object.fromEntries(yield* parseMembers(parseProperty, CLOSE_OBJECT));
    depth -= 1;
    return nestedValue;
  }
  function* parseProperty(): Steps<[string, unknown]> {
    const name = yield* value();
    if (typeof name !== 'string' || !consumeByte(COLON)) throw unexpectedTokenError();
    return [name, yield* value()];
  }
  function* parseMembers<T>(parseMember: () => Steps<T>, closingByte: number | undefined): Steps<T[]> {
    const members: T[] = [];
    while (!consumeByte(closingByte)) {
      if (members.length > 0 && !consumeByte(COMMA)) throw unexpectedTokenError();
      members.push(yield* parseMember());
    }
    return members;
  }

  const rootValue = yield* value();
  if (peekByte() !== undefined) throw unexpectedTokenError();
  return rootValue;
}

function parseWithDepthCheck(bytes: Buffer): unknown {
  checkJsonDepth(bytes, 'it', MAX_DOCUMENT_DEPTH);
  return JSON.parse(bytes.toString());
}

/** Adds `start` to syntax errors, because V8 reports positions and lines relative to the parsed slice. */
function parseValue(bytes: Buffer, start: number, end: number): unknown {
  try {
    return parseWithDepthCheck(bytes.subarray(start, end));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new SyntaxError(`in the value at byte ${start}: ${error.message}`, { cause: error });
  }
}

/**
 * Returns the offset of the separator or closing bracket after the value at `start`, or `limit` if that comes first.
 */
function endOfValue(bytes: Buffer, start: number, limit: number): number {
  const end = Math.min(limit, bytes.length);
  for (let offset = start, depth = 0, isInString = false; offset < end; offset += 1) {
    const byte = bytes[offset];
    if (byte === QUOTE) isInString = !isInString;
    else if (isInString) offset += byte === BACKSLASH ? 1 : 0;
    else if (byte === OPEN_LIST || byte === OPEN_OBJECT) depth += 1;
    else if (byte === CLOSE_LIST || byte === CLOSE_OBJECT) {
      if (depth-- === 0) return offset;
    } else if (depth === 0 && (byte === COMMA || byte === COLON)) return offset;
  }
  return end;
}
