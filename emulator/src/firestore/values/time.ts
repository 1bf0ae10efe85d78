/**
 * Firestore timestamps as microseconds since the epoch, stored in a number (exact until the year 2255). A database's
 * commit times always increase, even if the underlying clock stops or goes back.
 */
import type { Clock } from '../../time/clock.ts';
import { invalidArgument } from '../../edge/status.ts';

export type WireTimestamp = Readonly<{ seconds: string; nanos: number }>;
export type Microseconds = number;

/** 0001-01-01T00:00:00Z and 9999-12-31T23:59:59Z, the bounds of google.protobuf.Timestamp. */
const EARLIEST_SECONDS = -62_135_596_800;
const LATEST_SECONDS = 253_402_300_799;

export function toWire(time: Microseconds): WireTimestamp {
  const seconds = Math.floor(time / 1_000_000);
  return { seconds: String(seconds), nanos: (time - seconds * 1_000_000) * 1_000 };
}

/** Throws INVALID_ARGUMENT for a time that is out of range or finer than a microsecond. */
export function fromWire(wireTimestamp: WireTimestamp, location: string): Microseconds {
  const { seconds, nanos } = truncateToMicroseconds(wireTimestamp, location);
  if (nanos !== wireTimestamp.nanos)
    throw invalidArgument(`${location}: ${wireTimestamp.nanos} ns is finer than a microsecond`);
  return Number(seconds) * 1_000_000 + nanos / 1_000;
}

export function truncateToMicroseconds(wireTimestamp: WireTimestamp, location: string): WireTimestamp {
  const seconds = Number(wireTimestamp.seconds);
  if (seconds < EARLIEST_SECONDS || seconds > LATEST_SECONDS) {
    throw invalidArgument(`${location}: ${wireTimestamp.seconds} s is not within the years 1 to 9999`);
  }
  if (wireTimestamp.nanos < 0 || wireTimestamp.nanos > 999_999_999) {
    throw invalidArgument(`${location}: ${wireTimestamp.nanos} ns is not within 0 to 999999999`);
  }
  return { seconds: wireTimestamp.seconds, nanos: wireTimestamp.nanos - (wireTimestamp.nanos % 1_000) };
}

export type DatabaseTime = Readonly<{
  /** Returns a read time for the current committed state. Every later commit gets a later time. */
  read(): Microseconds;
  /** Returns a commit time that is later than every time issued so far. */
  commit(): Microseconds;
  /** Returns the latest time issued. */
  latest(): Microseconds;
  /** Treats `time` as already issued, so that later commits come after it. */
  skipTo(time: Microseconds): void;
}>;

/** Creates a database's time source. All commit times are later than `startTime`. */
export function databaseTime(clock: Clock, startTime: Microseconds): DatabaseTime {
  let lastIssuedTime = startTime;
  const now = (): Microseconds => Math.floor(clock.now() * 1_000);
  return {
    read() {
      lastIssuedTime = Math.max(now(), lastIssuedTime);
      return lastIssuedTime;
    },
    commit() {
      lastIssuedTime = Math.max(now(), lastIssuedTime + 1);
      return lastIssuedTime;
    },
    latest: () => lastIssuedTime,
    skipTo(time) {
      lastIssuedTime = Math.max(time, lastIssuedTime);
    },
  };
}
