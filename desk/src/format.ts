/**
 * Formats times, durations, sizes, message data and documents as plain text, which the templates escape. Invisible and
 * bidirectional control characters are shown as escape sequences.
 */
import { checkJsonDepth, MAX_DOCUMENT_DEPTH } from 'pubsub-guarantees/internal/input';

const INVISIBLE_CHARACTERS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** Keeps line breaks and tabs. */
export const escapeInvisible = (text: string): string =>
  text.replaceAll(INVISIBLE_CHARACTERS, (character) =>
    character === '\n' || character === '\t'
      ? character
      : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** `2030-01-31 08:00:00 UTC`. */
export const formatUtc = (ms: number): string =>
  Number.isFinite(ms) && Math.abs(ms) <= 8.64e15
    ? `${new Date(ms).toISOString().slice(0, 19).replace('T', ' ')} UTC`
    : 'no time';

const DURATION_UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1_000],
] as const;

/** The two largest units: `3 hours 5 minutes`, `12 days`, `less than a second`. */
export function formatDuration(ms: number): string {
  let remainingMs = Math.abs(ms);
  const parts: string[] = [];
  for (const [name, unitMs] of DURATION_UNITS) {
    const count = Math.floor(remainingMs / unitMs);
    if (count > 0) parts.push(`${count} ${name}${count === 1 ? '' : 's'}`);
    // Only the adjacent unit is added, so one day and three seconds is shown as one day.
    else if (parts.length > 0) break;
    if (parts.length === 2) break;
    remainingMs -= count * unitMs;
  }
  return parts.length === 0 ? 'less than a second' : parts.join(' ');
}

/** Seen from `nowMs`: `in 45 days`, `2 minutes ago`, `now`. */
export function formatRelativeTime(ms: number, nowMs: number): string {
  const offsetMs = ms - nowMs;
  if (Math.abs(offsetMs) < 1_000) return 'now';
  return offsetMs > 0 ? `in ${formatDuration(offsetMs)}` : `${formatDuration(offsetMs)} ago`;
}

/** `12 bytes`, `3.4 kB`, `10.0 MB`. */
export function formatSize(bytes: number): string {
  if (bytes < 1_000) return `${bytes} byte${bytes === 1 ? '' : 's'}`;
  return bytes < 1_000_000 ? `${(bytes / 1_000).toFixed(1)} kB` : `${(bytes / 1_000_000).toFixed(1)} MB`;
}

/** The last part of a resource's name. */
export const idOf = (name: string): string => name.slice(name.lastIndexOf('/') + 1);

export type Preview = Readonly<{ kind: 'empty' | 'JSON' | 'text' | 'bytes'; text: string; isCut: boolean }>;

/** The preview limit. Users can download the rest. */
const MAX_PREVIEW_BYTES = 16_384;
const HEX_PREVIEW_BYTES = 256;

/** Returns formatted JSON, text, or the first bytes in hexadecimal. */
export function preview(data: Uint8Array, maxLength = 2_000): Preview {
  if (data.length === 0) return { kind: 'empty', text: '', isCut: false };
  const text = tryDecodeText(data);
  if (text === undefined) {
    const hex = Buffer.from(data.subarray(0, HEX_PREVIEW_BYTES)).toString('hex');
    return {
      kind: 'bytes',
      text: hex.replaceAll(/(..)/g, '$1 ').trim(),
      isCut: data.length > HEX_PREVIEW_BYTES,
    };
  }
  const json = data.length <= MAX_PREVIEW_BYTES ? formatJson(text) : undefined;
  const fullText = escapeInvisible(json ?? text);
  const isCut = fullText.length > maxLength || data.length > MAX_PREVIEW_BYTES;
  return {
    kind: json === undefined ? 'text' : 'JSON',
    text: isCut ? fullText.slice(0, maxLength) : fullText,
    isCut,
  };
}

function tryDecodeText(data: Uint8Array): string | undefined {
  try {
    // With `stream`, a character that is cut in half is dropped instead of causing an error.
    return new TextDecoder('utf-8', { fatal: true }).decode(data.subarray(0, MAX_PREVIEW_BYTES), {
      stream: data.length > MAX_PREVIEW_BYTES,
    });
  } catch {
    return undefined;
  }
}

/** Leaves the JSON unformatted if parsing would change it, as with a number above 2^53 or a duplicate key. */
function formatJson(text: string): string | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined;
  try {
    // Indentation grows with the square of the depth.
    checkJsonDepth(text, 'the data', MAX_DOCUMENT_DEPTH);
    const value: unknown = JSON.parse(text);
    return JSON.stringify(value) === text.trim() ? JSON.stringify(value, null, 2) : text;
  } catch {
    return undefined;
  }
}

/** The value of a document's field, as JSON with times and bytes in words. */
export function valueText(value: unknown, maxLength = 4_000): string {
  const text = JSON.stringify(toReadable(value), null, 2) ?? 'undefined';
  return escapeInvisible(text.length > maxLength ? `${text.slice(0, maxLength)} …` : text);
}

function toReadable(value: unknown): unknown {
  if (value instanceof Date) return formatUtc(value.getTime());
  if (value instanceof Uint8Array) return `${formatSize(value.length)}: ${toPrintableText(value)}`;
  if (typeof value === 'bigint') return String(value);
  if (typeof value === 'number' && !Number.isFinite(value)) return String(value);
  if (Array.isArray(value)) return value.map(toReadable);
  if (typeof value === 'object' && value !== null) {
    return Object.fromEntries(
      Object.entries(value).map(([name, fieldValue]) => [name, toReadable(fieldValue)]),
    );
  }
  return value;
}

/** Text with a binary format prefix is still easier to read as text. */
const toPrintableText = (bytes: Uint8Array): string =>
  Buffer.from(bytes.subarray(0, 400))
    .toString('latin1')
    .replaceAll(/[^\x20-\x7e]/g, '·');
