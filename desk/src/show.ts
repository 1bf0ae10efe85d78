/**
 * Formats times, durations, sizes, message data and documents as plain text, which the templates escape. Invisible and
 * bidirectional control characters are shown as escape sequences.
 */
import { checkJsonDepth, MAX_DOCUMENT_DEPTH } from 'pubsub-guarantees/internal/input';

const UNSEEN = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** Keeps line breaks and tabs. */
export const visible = (text: string): string =>
  text.replaceAll(UNSEEN, (character) =>
    character === '\n' || character === '\t'
      ? character
      : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** `2030-01-31 08:00:00 UTC`. */
export const utc = (ms: number): string =>
  Number.isFinite(ms) && Math.abs(ms) <= 8.64e15
    ? `${new Date(ms).toISOString().slice(0, 19).replace('T', ' ')} UTC`
    : 'no time';

const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
  ['second', 1_000],
] as const;

/** The two largest units: `3 hours 5 minutes`, `12 days`, `less than a second`. */
export function lengthOf(ms: number): string {
  let left = Math.abs(ms);
  const parts: string[] = [];
  for (const [name, unit] of UNITS) {
    const count = Math.floor(left / unit);
    if (count > 0) parts.push(`${count} ${name}${count === 1 ? '' : 's'}`);
    // Only the adjacent unit is added, so one day and three seconds is shown as one day.
    else if (parts.length > 0) break;
    if (parts.length === 2) break;
    left -= count * unit;
  }
  return parts.length === 0 ? 'less than a second' : parts.join(' ');
}

/** Seen from `nowMs`: `in 45 days`, `2 minutes ago`, `now`. */
export function relative(ms: number, nowMs: number): string {
  const difference = ms - nowMs;
  if (Math.abs(difference) < 1_000) return 'now';
  return difference > 0 ? `in ${lengthOf(difference)}` : `${lengthOf(difference)} ago`;
}

/** `12 bytes`, `3.4 kB`, `10.0 MB`. */
export function size(bytes: number): string {
  if (bytes < 1_000) return `${bytes} byte${bytes === 1 ? '' : 's'}`;
  return bytes < 1_000_000 ? `${(bytes / 1_000).toFixed(1)} kB` : `${(bytes / 1_000_000).toFixed(1)} MB`;
}

/** The last part of a resource's name. */
export const idOf = (name: string): string => name.slice(name.lastIndexOf('/') + 1);

export type Preview = Readonly<{ kind: 'empty' | 'JSON' | 'text' | 'bytes'; text: string; isCut: boolean }>;

/** The preview limit. Users can download the rest. */
const MOST_READ = 16_384;
const HEX_BYTES = 256;

/** Returns formatted JSON, text, or the first bytes in hexadecimal. */
export function preview(data: Uint8Array, most = 2_000): Preview {
  if (data.length === 0) return { kind: 'empty', text: '', isCut: false };
  const text = textOf(data);
  if (text === undefined) {
    const hex = Buffer.from(data.subarray(0, HEX_BYTES)).toString('hex');
    return { kind: 'bytes', text: hex.replaceAll(/(..)/g, '$1 ').trim(), isCut: data.length > HEX_BYTES };
  }
  const json = data.length <= MOST_READ ? setOut(text) : undefined;
  const whole = visible(json ?? text);
  const isCut = whole.length > most || data.length > MOST_READ;
  return { kind: json === undefined ? 'text' : 'JSON', text: isCut ? whole.slice(0, most) : whole, isCut };
}

function textOf(data: Uint8Array): string | undefined {
  try {
    // With `stream`, a character that is cut in half is dropped instead of causing an error.
    return new TextDecoder('utf-8', { fatal: true }).decode(data.subarray(0, MOST_READ), {
      stream: data.length > MOST_READ,
    });
  } catch {
    return undefined;
  }
}

/** Leaves the JSON unformatted if parsing would change it, as with a number above 2^53 or a duplicate key. */
function setOut(text: string): string | undefined {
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
export function valueText(value: unknown, most = 4_000): string {
  const text = JSON.stringify(worded(value), null, 2) ?? 'undefined';
  return visible(text.length > most ? `${text.slice(0, most)} …` : text);
}

function worded(value: unknown): unknown {
  if (value instanceof Date) return utc(value.getTime());
  if (value instanceof Uint8Array) return `${size(value.length)}: ${bytesInWords(value)}`;
  if (typeof value === 'bigint') return String(value);
  if (typeof value === 'number' && !Number.isFinite(value)) return String(value);
  if (Array.isArray(value)) return value.map(worded);
  if (typeof value === 'object' && value !== null) {
    return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, worded(each)]));
  }
  return value;
}

/** Text with a binary format prefix is still easier to read as text. */
const bytesInWords = (bytes: Uint8Array): string =>
  Buffer.from(bytes.subarray(0, 400))
    .toString('latin1')
    .replaceAll(/[^\x20-\x7e]/g, '·');
