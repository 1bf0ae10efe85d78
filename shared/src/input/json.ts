/**
 * JSON that is exact or rejected. `JSON.stringify` turns a Map into `{}` and NaN into `null`, `JSON.parse` rounds
 * 64-bit integers, and deeply nested values overflow the stack of any recursive code that handles them later.
 */

/** Levels of arrays and objects. `JSON.stringify` and other recursive code overflow at a few thousand. */
export const MAX_JSON_DEPTH = 1_000;

/** The message gives the place and the cause. It never quotes the data, because errors are logged. */
export class JsonError extends Error {
  override readonly name = 'JsonError';
}

export const JSON_ADVICE = 'Convert it to a plain object, an array, a string, a finite number or null.';

/** Returns a value that `JSON.stringify` writes as `text`. Node 22 has it, but TypeScript's library for ES2024 does not. */
export const { rawJSON: rawJson } = JSON as JSON & Readonly<{ rawJSON: (text: string) => unknown }>;

/** Whether a bigint may be written as its digits. */
export type BigintRule = (value: bigint) => boolean;

const withRawBigint = (value: unknown, isBigintAllowed: BigintRule | undefined): unknown =>
  typeof value === 'bigint' && isBigintAllowed?.(value) === true ? rawJson(String(value)) : value;

/** `JSON.stringify` that writes the allowed bigints, and returns undefined instead of throwing. */
export function stringify(value: unknown, isBigintAllowed?: BigintRule): string | undefined {
  try {
    return JSON.stringify(
      value,
      isBigintAllowed && ((_key, member: unknown) => withRawBigint(member, isBigintAllowed)),
    );
  } catch {
    return undefined;
  }
}

/**
 * `JSON.stringify` that throws a JsonError instead of changing a value. The error gives the value's path, starting
 * with `name`. As in `JSON.stringify`, `toJSON` is called (so a Date becomes a string) and undefined properties are omitted.
 */
export function encodeJson(value: unknown, name: string, isBigintAllowed?: BigintRule): string {
  const ancestors: unknown[] = [];
  const keys: string[] = [];
  const reject = (problem: string): JsonError => {
    const pathSteps = keys.slice(1).map((key, index) => pathStep(key, Array.isArray(ancestors[index])));
    return new JsonError(`${name}${pathSteps.join('').slice(0, 200)} ${problem}`);
  };
  function checkingReplacer(
    this: Readonly<Record<string, unknown>>,
    key: string,
    rawValue: unknown,
  ): unknown {
    const member = withRawBigint(rawValue, isBigintAllowed);
    while (ancestors.length > 0 && ancestors.at(-1) !== this) ancestors.pop();
    keys.length = ancestors.length;
    keys.push(key);
    if (member === undefined && ancestors.length > 0 && !Array.isArray(this)) return undefined;
    const kind = member === null && this[key] instanceof Date ? 'an invalid Date' : unsupportedKind(member);
    if (kind !== undefined) throw reject(`is ${kind}, which JSON cannot represent`);
    if (typeof member !== 'object' || member === null) return member;
    if (ancestors.includes(member)) throw reject('is a circular reference, which JSON cannot represent');
    if (ancestors.push(member) > MAX_JSON_DEPTH) throw tooDeepError(name, MAX_JSON_DEPTH);
    return member;
  }
  try {
    return JSON.stringify(value, checkingReplacer);
  } catch (cause) {
    if (cause instanceof JsonError) throw cause;
    throw new JsonError(`${name} cannot be converted to JSON: ${String(cause)}`, { cause });
  }
}

function pathStep(key: string, isIndex: boolean): string {
  if (isIndex) return `[${key}]`;
  return /^[A-Za-z_$][\w$]*$/.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`;
}

function unsupportedKind(value: unknown): string | undefined {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return undefined;
  if (value === undefined) return 'undefined';
  if (typeof value === 'number' || value instanceof Number) {
    return Number.isFinite(Number(value)) ? undefined : String(value);
  }
  if (typeof value !== 'object') return `a ${typeof value}`;
  if (Array.isArray(value) || value instanceof String || value instanceof Boolean) return undefined;
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1);
  if (tag === 'Object' && !(Symbol.iterator in value)) return undefined;
  // Built-in classes keep their content in internal slots, which JSON.stringify does not read.
  const isBuiltIn = /^(?:Error|Promise|(?:Weak)?(?:Map|Set))$/.test(tag) || ArrayBuffer.isView(value);
  if (!isBuiltIn && Object.keys(value).length > 0) return undefined;
  return tag === 'Object' ? 'an iterable' : `${/^[AEIO]/.test(tag) ? 'an' : 'a'} ${tag}`;
}

const tooDeepError = (name: string, maxDepth: number): JsonError =>
  new JsonError(`${name} is nested more than ${maxDepth} levels deep`);

const [QUOTE, BACKSLASH, OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = Buffer.from('"\\[]{}');

/** Throws a JsonError if JSON text, or its UTF-8 bytes, nests too deeply. It takes one pass and copies nothing. */
export function checkJsonDepth(json: string | Uint8Array, name: string, maxDepth = MAX_JSON_DEPTH): void {
  const text = typeof json === 'string' ? json : Buffer.from(json.buffer, json.byteOffset, json.length);
  const codeAt = (index: number) => (typeof text === 'string' ? text.charCodeAt(index) : text[index]);
  const isEscaped = (index: number): boolean => {
    let start = index;
    while (codeAt(start - 1) === BACKSLASH) start -= 1;
    return (index - start) % 2 === 1;
  };
  for (let index = 0, depth = 0; index < text.length; index += 1) {
    const code = codeAt(index);
    if (code === QUOTE) {
      // A native search skips the megabytes of base64 in a push request.
      do index = text.indexOf('"', index + 1);
      while (index >= 0 && isEscaped(index));
      if (index < 0) return;
    } else if (code === CLOSE_ARRAY || code === CLOSE_OBJECT) depth -= 1;
    else if ((code === OPEN_ARRAY || code === OPEN_OBJECT) && ++depth > maxDepth)
      throw tooDeepError(name, maxDepth);
  }
}

/** Whether `literal` is an integer that reads back with other digits after it has become a JavaScript number. */
export function isRoundedInteger(literal: string): boolean {
  const digits = /^(-?\d{16,})(?:\.0+)?$/.exec(literal)?.[1];
  return digits !== undefined && String(Number(digits)) !== digits;
}

/** Text without a match has no number that `JSON.parse` changes, and needs no reviver. */
const LARGE_NUMBER_PATTERN = /(?:^|[\s:,[])-?(?:\d{16}|[\d.]+[eE]\+?\d{3})/;

/** `JSON.parse` that passes the digits of an integer that a number would round to `onLargeInteger`, with its key. */
export function parseJson(
  text: string,
  onLargeInteger: (digits: string, key: string) => unknown,
  onOverflow?: (key: string) => never,
): unknown {
  function reviveNumber(key: string, value: unknown, context?: Readonly<{ source?: string }>): unknown {
    if (typeof value !== 'number') return value;
    if (!Number.isFinite(value)) onOverflow?.(key);
    const literal = context?.source ?? '';
    return isRoundedInteger(literal) ? onLargeInteger(literal.replace(/\.0+$/, ''), key) : value;
  }
  return LARGE_NUMBER_PATTERN.test(text) ? JSON.parse(text, reviveNumber) : JSON.parse(text);
}

/** Parses the result of `encodeJson` into a value with the same JSON. A long number that was written raw stays raw. */
export function reparseJson(text: string): unknown {
  const keepDigits = (_key: string, value: unknown, { source = '' }: Readonly<{ source?: string }> = {}) =>
    typeof value === 'number' && String(value) !== source ? rawJson(source) : value;
  return /[\d.]{16}/.test(text) ? JSON.parse(text, keepDigits) : JSON.parse(text);
}

/** Returns the result of `parse`. Throws a JsonError for invalid UTF-8, invalid JSON and too much nesting. */
export function readJson(json: string | Uint8Array, name: string, parse: (text: string) => unknown): unknown {
  checkJsonDepth(json, name);
  try {
    return parse(typeof json === 'string' ? json : new TextDecoder('utf-8', { fatal: true }).decode(json));
  } catch (cause) {
    if (cause instanceof JsonError) throw cause;
    throw new JsonError(`${name} is not ${cause instanceof SyntaxError ? 'JSON' : 'UTF-8'}`, { cause });
  }
}

/**
 * `JSON.parse` for input. Throws a JsonError for invalid UTF-8, invalid JSON, too much nesting, and a number that
 * overflows. An integer that a number would round is rejected too, unless `onLargeInteger` converts its digits.
 */
export function decodeJson(
  json: string | Uint8Array,
  name: string,
  onLargeInteger?: (digits: string) => unknown,
): unknown {
  const locationOf = (key: string): string => (key === '' ? '' : ` at ${JSON.stringify(key.slice(0, 60))}`);
  const convertLargeInteger = (digits: string, key: string): unknown => {
    if (onLargeInteger !== undefined) return onLargeInteger(digits);
    throw new JsonError(
      `${name} has an integer${locationOf(key)} beyond 2^53, which would be rounded. Write it as a string`,
    );
  };
  const rejectOverflow = (key: string): never => {
    throw new JsonError(`${name} has a number${locationOf(key)} that is too large`);
  };
  return readJson(json, name, (text) => parseJson(text, convertLargeInteger, rejectOverflow));
}
