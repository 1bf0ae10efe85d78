/**
 * Spreads an index of due times over several key ranges. Firestore sustains about 500 writes per second on a range
 * whose values keep growing (https://cloud.google.com/firestore/docs/best-practices#hotspots), so 16 shards allow
 * about 8,000. A sweep queries every shard.
 */
import { hashOf } from './hash.ts';
import { type Check, integer } from './options.ts';

export const DEFAULT_SHARDS = 16;
const MAX_SHARDS = 256;

/** A name always maps to the same shard, so the rows of one stream stay together. */
export const shardOf = (name: string, shards: number): number =>
  Buffer.from(hashOf('shard', name), 'base64url').readUInt32BE(0) % shards;

/** Checks a shard count, which is 1 to 256. */
export const shardCount: Check = integer(1, MAX_SHARDS);

const SHARD_DIGITS = 3;
/** A fixed width that fits any date, so that the strings sort like the numbers. */
const TIME_DIGITS = 16;
/** Appended to a prefix, it sorts after every string with that prefix. */
export const MAX_CODE_POINT = '\u{10ffff}';

/** Formats a time as a string that sorts like the number. */
export const sortableMs = (milliseconds: number): string =>
  String(Math.max(0, Math.ceil(milliseconds))).padStart(TIME_DIGITS, '0');

const dueIndexPrefix = (consumer: string, shard: number): string =>
  `${hashOf(consumer)}/${String(shard).padStart(SHARD_DIGITS, '0')}/`;

/** The index value for `id`, which sorts by consumer, shard and due time. */
export const dueIndexKey = (id: string, consumer: string, atMs: number, shards: number): string =>
  `${dueIndexPrefix(consumer, shardOf(id, shards))}${sortableMs(atMs)}/${id}`;

/** The time of a `dueIndexKey`. */
export const dueMsOf = (text: string): number => Number(text.split('/')[2]);

/** The index range of one shard that is due by `untilMs`. `from` is inclusive and `to` is exclusive. */
export function dueIndexRange(
  consumer: string,
  shard: number,
  untilMs: number,
): Readonly<{ from: string; to: string }> {
  const from = dueIndexPrefix(consumer, shard);
  return { from, to: `${from}${sortableMs(Math.floor(untilMs))}${MAX_CODE_POINT}` };
}
