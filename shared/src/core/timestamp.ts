/**
 * A strict parser for RFC 3339 times. The zone is required and the date must exist. Fractions of a millisecond are
 * rounded up, so that a due time is never early.
 */

const RFC_3339_PATTERN =
  /^(\d{4})-(\d{2})-(\d{2})[Tt](\d{2}):(\d{2}):(\d{2})(?:\.(\d{1,9}))?(?:[Zz]|([+-])(\d{2}):(\d{2}))$/;

/** Milliseconds since the epoch, or undefined for anything that is not RFC 3339 with `Z` or an offset. */
export function parseTimestamp(text: string): number | undefined {
  const match = RFC_3339_PATTERN.exec(text);
  if (match === null) return undefined;
  const capturedNumber = (index: number): number => Number(match[index] ?? 0);
  const [year, month, day, hour, minute, second] = [
    capturedNumber(1),
    capturedNumber(2),
    capturedNumber(3),
    capturedNumber(4),
    capturedNumber(5),
    capturedNumber(6),
  ];
  const [offsetHour, offsetMinute] = [capturedNumber(9), capturedNumber(10)];
  // 60 is legal for a leap second (RFC 3339 section 5.6); it counts as the start of the next minute.
  if (hour > 23 || minute > 59 || second > 60 || offsetHour > 23 || offsetMinute > 59) return undefined;
  const date = new Date(0);
  date.setUTCFullYear(year, month - 1, day);
  if (date.getUTCMonth() !== month - 1 || date.getUTCDate() !== day) return undefined;
  const fractionMs = Math.ceil(Number((match[7] ?? '').padEnd(9, '0')) / 1_000_000);
  const offsetMinutes = (offsetHour * 60 + offsetMinute) * (match[8] === '-' ? -1 : 1);
  return date.getTime() + ((hour * 60 + minute - offsetMinutes) * 60 + second) * 1_000 + fractionMs;
}

const FEED_TIME_PATTERN = /^(\S{10})[Tt ]([\d:.]+) ?(?:[Zz]|UTC|([+-]\d{2})(?::?(\d{2}))?)$/;

/**
 * Rewrites a time as databases and webhooks print it, such as `2030-01-31 08:00:00+00` or `2030-01-31 08:00:00 UTC`.
 * An RFC 3339 time is returned unchanged. Returns undefined for any other text, including a time without an offset.
 */
export function toRfc3339(text: string): string | undefined {
  if (parseTimestamp(text) !== undefined) return text;
  const [, date, time, offsetHours, offsetMinutes = '00'] = FEED_TIME_PATTERN.exec(text) ?? [];
  const rewrittenText = `${date}T${time}${offsetHours === undefined ? 'Z' : `${offsetHours}:${offsetMinutes}`}`;
  return parseTimestamp(rewrittenText) === undefined ? undefined : rewrittenText;
}

/** Converts seconds with at most nine decimals, without the rounding of a floating-point number. */
export function toNanoseconds(seconds: string): bigint {
  const [wholeSeconds = '', fraction = ''] = seconds.split('.');
  return BigInt(wholeSeconds + fraction.padEnd(9, '0'));
}
