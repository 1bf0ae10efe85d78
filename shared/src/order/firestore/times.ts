/** Converts a stream's times and its version to and from Firestore's values. */
import type { Timestamp } from '@google-cloud/firestore';
import type { FirestoreSdk } from '../../firestore/client-sdk.ts';
import { isTimestamp } from '../../firestore/timestamps.ts';

/** The update time in microseconds, which is a safe integer until the year 2255. */
export const versionOf = (updateTime: Timestamp | undefined): string | undefined =>
  updateTime && String(toMicros(updateTime));

export function updateTimeOf(sdk: FirestoreSdk, version: string): Timestamp {
  const totalMicros = Number(version);
  const seconds = Math.floor(totalMicros / 1_000_000);
  return new sdk.Timestamp(seconds, (totalMicros - seconds * 1_000_000) * 1_000);
}

export const millisOf = (time: Timestamp): number => Math.floor(toMicros(time) / 1_000);

/**
 * A sortable time with its shard prefix, such as `07 2026-12-01T08:00:00.000Z`. Rounded up, so that nothing is early.
 */
export const toSortableTime = (shard: string, ms: number | null): string | null =>
  ms === null ? null : `${shard}${new Date(Math.ceil(ms)).toISOString()}`;

/** Returns the time part of a `toSortableTime` value, or an empty string for any other value. */
export const timePartOf = (value: unknown): string =>
  typeof value === 'string' ? (SORTABLE_TIME_PATTERN.exec(value)?.[1] ?? '') : '';

const SORTABLE_TIME_PATTERN = /^(?:\d\d )?(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z)$/;

export function parseSortableTime(value: unknown): number | null {
  const time = timePartOf(value);
  return time === '' ? null : Date.parse(time);
}

export const toMicros = ({ seconds, nanoseconds }: Timestamp): number =>
  seconds * 1_000_000 + Math.floor(nanoseconds / 1_000);

export const toMillisOrNull = (value: unknown): number | null =>
  isTimestamp(value) ? millisOf(value) : null;

/** Rounded up, so that nothing is due before its time. 0 means "not set", as null does. */
export const toOptionalTimestamp = (sdk: FirestoreSdk, ms: number | null): Timestamp | null =>
  ms === null || ms === 0 ? null : sdk.Timestamp.fromMillis(Math.ceil(ms));
