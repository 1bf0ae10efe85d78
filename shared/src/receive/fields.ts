/** Reads the fields of a request body. Every error names the field, so that the dead letter explains itself. */
import { PermanentError, textOf } from '../core/errors.ts';
import { checkJsonDepth } from '../input/json.ts';

export type JsonObject = Readonly<Record<string, unknown>>;

/** The error for a malformed delivery from Pub/Sub or Eventarc, which is dead-lettered. */
export const invalidBodyError = (fieldPath: string, problem: string, cause?: unknown): PermanentError =>
  new PermanentError('INVALID_BODY', `${fieldPath} ${problem}.`, { cause });

/** The error for a request that is not a delivery, so there is no message to save. */
export const notFromPubsubError = (problem: string): PermanentError =>
  new PermanentError('NOT_FROM_PUBSUB', problem);

export const isJsonObject = (value: unknown): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Returns undefined for bytes that are not JSON in UTF-8. Throws `NOT_FROM_PUBSUB` for JSON that nests too deeply. */
export function parseJson(bytes: Uint8Array): unknown {
  try {
    checkJsonDepth(bytes, 'The body');
  } catch (error) {
    throw notFromPubsubError(textOf(error));
  }
  return parseAnyJson(bytes);
}

/** For a body that may be a message's own data, which has no nesting limit. Do not recurse into the result. */
export function parseAnyJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch {
    return undefined;
  }
}

/** Returns the value of the first spelling that is present. `null` counts as absent, as in proto3 JSON. */
export function field(fields: JsonObject, ...spellings: readonly string[]): unknown {
  for (const spelling of spellings) {
    const value = fields[spelling];
    if (value !== undefined && value !== null) return value;
  }
  return undefined;
}

/** Returns a non-empty string, or undefined if the value is absent or empty. */
export function optionalText(value: unknown, path: string): string | undefined {
  if (value === undefined || value === null || value === '') return undefined;
  if (typeof value !== 'string') throw invalidBodyError(path, `is ${formatValue(value)}. Expected: a string`);
  if (!value.isWellFormed()) throw invalidBodyError(path, 'contains half a surrogate pair');
  return value;
}

/** Describes a value by its type only. Use it for fields that may contain a payload, because errors are logged. */
export function typeName(value: unknown): string {
  if (value === undefined) return 'missing';
  if (value === null) return 'null';
  return `of type ${Array.isArray(value) ? 'array' : typeof value}`;
}

/** Shortens a value for an error message. Do not use it for a payload. */
export function formatValue(value: unknown): string {
  const text = value === undefined ? 'missing' : (JSON.stringify(value) ?? typeof value);
  return text.length > 60 ? `${text.slice(0, 60)}…` : text;
}

/**
 * Decodes standard, padded base64. The result is re-encoded and compared, because Node's decoder silently skips
 * invalid characters.
 */
export function decodeBase64(value: unknown, path: string): Buffer {
  if (value === undefined || value === null || value === '') return Buffer.alloc(0);
  // The payload itself is never in an error: errors are logged.
  if (typeof value !== 'string') throw invalidBodyError(path, `is of type ${typeof value}. Expected: base64`);
  const bytes = Buffer.from(value, 'base64');
  if (!encodesTo(bytes, value)) throw invalidBodyError(path, 'is not base64 with padding');
  return bytes;
}

/** A multiple of three, so that only the last slice has padding. */
const SLICE_BYTES = 3 * 16_384;

/** Encodes one slice at a time, so that a large message needs no further copy. */
function encodesTo(bytes: Buffer, base64: string): boolean {
  let position = 0;
  for (let offset = 0; offset < bytes.length; offset += SLICE_BYTES) {
    const encodedSlice = bytes.toString('base64', offset, offset + SLICE_BYTES);
    if (encodedSlice !== base64.slice(position, position + encodedSlice.length)) return false;
    position += encodedSlice.length;
  }
  return position === base64.length;
}
