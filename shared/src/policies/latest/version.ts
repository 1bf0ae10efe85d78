/** A version is a number or a time with an offset. Both are compared exactly, to nine decimals. */
import { toTimestamp } from '../../core/printed-values.ts';
import { parseTimestamp, toNanoseconds, toRfc3339 } from '../../core/timestamp.ts';

export type Version = Readonly<{
  /** The stored form: a number, or an RFC 3339 time. */
  text: string;
  /** Decimal seconds count as `integer`, because JSON encoders drop the fraction of a whole second. */
  kind: 'integer' | 'time';
  /** The number without redundant zeros, or the time in nanoseconds. */
  value: string;
}>;

export const VERSION_FORMAT =
  'an integer of at most 40 digits, Unix seconds with decimals, or a time with an offset, such as RFC 3339';

/** Only Unix seconds can have decimals. A release number is rejected, because 1.10 would be older than 1.9. */
export const isDecimal = (text: string): boolean => /^[1-9]\d{9}\.\d{1,9}$/.test(text);

/** Returns undefined if `text` is not a version. */
export function parseVersion(text: string): Version | undefined {
  if (/^-?\d{1,40}$/.test(text)) return { text, kind: 'integer', value: String(BigInt(text)) };
  if (isDecimal(text)) {
    const value = text.replace(/\.?0*$/, '');
    return { text: value, kind: 'integer', value };
  }
  const time = toRfc3339(text);
  if (time === undefined) return undefined;
  // parseTimestamp rounds to milliseconds, so the fraction is added separately.
  const [fraction = ''] = /\.\d+/.exec(time) ?? [];
  const wholeSecondsMs = parseTimestamp(time.replace(fraction, '')) ?? 0;
  const value = BigInt(wholeSecondsMs) * 1_000_000n + toNanoseconds(fraction);
  return { text: time, kind: 'time', value: String(value) };
}

/** Also reads the other times that `deliverAt` accepts. `parseVersion` can read the result's `text`. */
export function parsePrintedVersion(text: string): Version | undefined {
  return parseVersion(text) ?? parseVersion(toPlainVersion(text) ?? '');
}

/** A Unix time such as `1.8960768E9` stays a number, so that it can be compared with `1896076801`. */
function toPlainVersion(text: string): string | undefined {
  const time = toTimestamp(text);
  const [, whole, fraction = '', exponent = '0'] = /^\+?(\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i.exec(text) ?? [];
  if (time === undefined || whole === undefined) return time;
  const point = whole.length + Number(exponent);
  const digits = (whole + fraction).padEnd(point, '0');
  return `${BigInt(digits.slice(0, point))}.${digits.slice(point)}`.replace(/\.?0*$/, '');
}

/** Both versions must be of the same kind. */
export const isOlder = (version: Version, other: Version): boolean =>
  toNanoseconds(version.value) < toNanoseconds(other.value);
