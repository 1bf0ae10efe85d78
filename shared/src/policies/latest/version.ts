/** A version is an integer or an RFC 3339 time. Both are compared exactly, times to the nanosecond. */
import { parseTimestamp } from '../../core/timestamp.ts';

export type Version = Readonly<{ text: string; kind: 'integer' | 'time'; value: bigint }>;

export const VERSION_FORMAT = 'an integer of at most 40 digits or an RFC 3339 time';

/** Returns undefined if `text` is not a version. */
export function parseVersion(text: string): Version | undefined {
  if (/^-?\d{1,40}$/.test(text)) return { text, kind: 'integer', value: BigInt(text) };
  if (parseTimestamp(text) === undefined) return undefined;
  // parseTimestamp rounds to milliseconds, so the fraction is added separately.
  const [fraction = ''] = /\.\d+/.exec(text) ?? [];
  const wholeSecondsMs = parseTimestamp(text.replace(fraction, '')) ?? 0;
  const value = BigInt(wholeSecondsMs) * 1_000_000n + BigInt(fraction.slice(1).padEnd(9, '0'));
  return { text, kind: 'time', value };
}
