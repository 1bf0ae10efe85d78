/** Reads a value from a message's attributes or JSON body. The message is never changed. */
import { PermanentError, refused, textOf } from '../core/errors.ts';
import { byteLength, LIMITS, type Message } from '../core/message.ts';
import { checkJsonDepth, JsonError } from '../input/json.ts';

/**
 * Names the source of a value: `attribute:NAME`, `body:` followed by a JSON Pointer, or a function of the message.
 * A list makes a composite key, which is the JSON array of its parts as strings.
 *
 * The value must be a string or a number, of 1 to 1,024 bytes. A function may also return a bigint or a Date. It must
 * be synchronous and return the same value for every delivery. If it throws, the message is a dead letter.
 */
export type Selector = string | readonly string[] | ((message: Message) => unknown);

/** A validated selector. `label` names it in errors, for example `select.dedupId (body:/id)`. */
export type ParsedSelector = Readonly<{ label: string; read: (message: Message) => string }>;

const FORM = '"attribute:NAME", or "body:" and a JSON Pointer, for example "body:/order/id"';

/** Throws ConfigError `INVALID_OPTION` that names `path`. */
export function parseSelector(path: string, selector: unknown): ParsedSelector {
  if (typeof selector === 'function') {
    return { label: `${path} (a function)`, read: (message) => toText(selector(message)) };
  }
  if (!Array.isArray(selector)) {
    const read = parseSource(path, selector);
    return { label: `${path} (${String(selector)})`, read: (message) => toText(read(message)) };
  }
  if (selector.length === 0) throw refused(path, selector, 'at least one selector');
  const parts = selector.map((part: unknown, index) => parseSource(`${path}[${index}]`, part));
  return {
    label: `${path} (${selector.join(', ')})`,
    read: (message) =>
      JSON.stringify(parts.map((read, index) => toText(read(message), String(selector[index])))),
  };
}

/** Returns 1 to 1,024 bytes of well-formed text. Throws PermanentError `SELECTOR_FAILED`. */
export function readSelector(selector: ParsedSelector, message: Message): string {
  try {
    const value = selector.read(message);
    if (byteLength(value) <= LIMITS.attributeValueBytes) return value;
    throw new Error(`the value is longer than ${LIMITS.attributeValueBytes} bytes`);
  } catch (error) {
    throw selectorFailed(selector, textOf(error));
  }
}

/** The error for a missing or unusable value. `problem` must not quote the value, because errors are logged. */
export const selectorFailed = ({ label }: Pick<ParsedSelector, 'label'>, problem: string): PermanentError =>
  new PermanentError('SELECTOR_FAILED', `Selector ${label} failed: ${problem}`);

function parseSource(path: string, source: unknown): (message: Message) => unknown {
  if (typeof source !== 'string') throw refused(path, source, FORM);
  const name = /^attribute:(.+)$/s.exec(source)?.[1];
  if (name !== undefined) return ({ attributes }) => member(attributes, name);
  if (!/^body:(?:\/|$)/.test(source) || /~(?![01])/.test(source)) throw refused(path, source, FORM);
  const keys = source
    .split('/')
    .slice(1)
    .map((key) => key.replaceAll('~1', '/').replaceAll('~0', '~'));
  return ({ data }) => {
    const body = parseOnce(data);
    const value = keys.reduce(member, body.value);
    if (typeof value !== 'number' || Number.isSafeInteger(value)) return value;
    // A reviver is several times slower, so it runs only for a number that may have been rounded.
    body.exact ??= JSON.parse(body.text, keepDigits);
    return keys.reduce(member, body.exact);
  };
}

/** Inherited properties and an array's `length` are not part of the JSON. */
const member = (holder: unknown, key: string): unknown =>
  typeof holder === 'object' && holder !== null && Object.prototype.propertyIsEnumerable.call(holder, key)
    ? Reflect.get(holder, key)
    : undefined;

const keepDigits = (_key: string, value: unknown, context?: Readonly<{ source?: string }>): unknown =>
  typeof value === 'number' ? context?.source : value;

type Body = { readonly text: string; readonly value: unknown; exact?: unknown };

/** All selectors of a delivery share one parse, or one failure. */
const bodies = new WeakMap<Uint8Array, Body | JsonError>();

function parseOnce(data: Uint8Array): Body {
  const body = bodies.get(data) ?? parse(data);
  bodies.set(data, body);
  if (body instanceof JsonError) throw body;
  return body;
}

function parse(data: Uint8Array): Body | JsonError {
  try {
    checkJsonDepth(data, 'the body');
    const text = new TextDecoder('utf-8', { fatal: true }).decode(data);
    return { text, value: JSON.parse(text) };
  } catch (error) {
    return error instanceof JsonError ? error : new JsonError('the body is not JSON in UTF-8');
  }
}

function toText(value: unknown, subject = 'the value'): string {
  if (value === undefined || value === null) throw new Error(`${subject} is missing`);
  if (value === '') throw new Error(`${subject} is empty`);
  if (value instanceof Date) return value.toISOString();
  if (typeof value === 'bigint') return String(value);
  if (typeof value === 'number') {
    if (Math.abs(value) <= Number.MAX_SAFE_INTEGER) return String(value);
    throw new Error(`${subject} is not an exact number. Return a string or a bigint`);
  }
  if (typeof value !== 'string') throw new Error(`${subject} is not a string or a number`);
  if (!value.isWellFormed()) throw new Error(`${subject} is not well-formed Unicode`);
  return value;
}
