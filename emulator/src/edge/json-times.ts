/**
 * Reads and writes proto3 JSON times: a Timestamp as RFC 3339, and a Duration as seconds with an `s` suffix
 * (https://protobuf.dev/programming-guides/json). The readers return undefined for invalid input.
 */
/** The deserialized form that the gRPC handlers receive. */
export type Timestamp = Readonly<{ seconds: string; nanos: number }>;
export type Duration = Timestamp;

const RFC_3339 =
  /^(\d{4})-(\d\d)-(\d\d)[Tt](\d\d):(\d\d):(\d\d)(?:\.(\d{1,9}))?(?:[Zz]|([+-])(\d\d):(\d\d))$/;
const DURATION_PATTERN = /^(-?)(\d{1,12})(?:\.(\d{1,9}))?s$/;

export function readTimestamp(text: string): Timestamp | undefined {
  const match = RFC_3339.exec(text);
  if (match === null) return undefined;
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] = match.slice(1, 7).map(Number);
  const [, , , , , , , fraction = '', sign, offsetHours, offsetMinutes] = match;
  // Date.UTC is avoided, because it maps years below 100 to the twentieth century.
  const midnightMs = new Date(0).setUTCFullYear(year, month - 1, day);
  // An invalid date such as 30 February rolls over into the next month, so the day is checked.
  const isValidDate = month >= 1 && month <= 12 && new Date(midnightMs).getUTCDate() === day;
  if (!isValidDate || hour > 23 || minute > 59 || second > 59) return undefined;
  const utcOffsetSeconds =
    sign === undefined ? 0 : Number(`${sign}1`) * (Number(offsetHours) * 3600 + Number(offsetMinutes) * 60);
  return {
    seconds: String(midnightMs / 1000 + (hour * 60 + minute) * 60 + second - utcOffsetSeconds),
    nanos: nanosOf(fraction),
  };
}

export function readDuration(text: string): Duration | undefined {
  const [, sign, seconds, fraction = ''] = DURATION_PATTERN.exec(text) ?? [];
  if (seconds === undefined) return undefined;
  // `|| 0` avoids negative zero.
  return { seconds: `${sign}${seconds}`, nanos: Number(`${sign}${nanosOf(fraction)}`) || 0 };
}

export const writeTimestamp = ({ seconds, nanos }: Timestamp): string =>
  `${new Date(Number(seconds) * 1000).toISOString().slice(0, 19)}${fractionOf(nanos)}Z`;

/** Handles only non-negative durations, because this server has no others. */
export const writeDuration = ({ seconds, nanos }: Duration): string => `${seconds}${fractionOf(nanos)}s`;

const nanosOf = (fraction: string): number => Number(fraction.padEnd(9, '0'));

/** Formats the fraction with 0, 3, 6 or 9 digits, as proto3 JSON requires. */
function fractionOf(nanos: number): string {
  return nanos === 0
    ? ''
    : `.${String(nanos)
        .padStart(9, '0')
        .replace(/(?:000)+$/, '')}`;
}
