/**
 * Lists streams in Firestore. Each state has a time field with a single-field index.
 *
 * An index of increasing values supports only about 500 writes per second
 * (https://cloud.google.com/firestore/docs/best-practices#hotspots). `readyAt` and `waitingSince` change often, so each
 * value starts with a shard number derived from the stream's ID, and a list queries every shard. A separate shard field
 * would need a composite index.
 */
import type { CollectionReference, Query, QueryDocumentSnapshot } from '@google-cloud/firestore';
import { refused } from '../../core/errors.ts';
import { selectFields } from '../../firestore/select.ts';
import { atMost, countMatches } from '../../firestore/values.ts';
import { millisOf, sortable, sortedTime } from './documents.ts';
import type { ListedState, StreamQuery } from '../stream-store.ts';
import { sdkOf } from '../../firestore/copy.ts';

type Found = Readonly<{
  documents: readonly QueryDocumentSnapshot[];
  next?: string;
  /** The server's read time. */
  nowMs: number;
}>;

type TimedState = Exclude<ListedState, 'any'>;
/** The end of a page: its last time and document ID. */
type Place = readonly [time: string, id: string];

const FIELD = { due: 'readyAt', waiting: 'waitingSince', blocked: 'blocked.at' } as const;
/** Each shard is asked for its share of a page, but at least this many, because shards are uneven. */
const SMALLEST_SHARE = 4;

/** The name of a shard has two digits. */
export const MOST_SHARDS = 100;

/** Returns the shard prefix for a stream's document ID. */
export const shardOf = (id: string, shards: number): string =>
  shardName(Buffer.from(id, 'base64url').readUInt32BE() % shards);

const shardName = (index: number): string => `${String(index).padStart(2, '0')} `;

const firstFrom = (streams: CollectionReference, state: TimedState, shard: string) =>
  selectFields(streams.where(FIELD[state], '>=', shard).orderBy(FIELD[state]))
    .limit(1)
    .get();

/**
 * Returns the shards to query. If a writer with more shards has left an entry, that is every possible shard, so
 * processes need not agree on the number.
 */
async function shardsOf(
  streams: CollectionReference,
  state: TimedState,
  shards: number,
): Promise<readonly string[]> {
  // Streams are rarely blocked, so that time has no shard.
  if (state === 'blocked') return [''];
  const hasMore = shards < MOST_SHARDS && !(await firstFrom(streams, state, shardName(shards))).empty;
  return Array.from({ length: hasMore ? MOST_SHARDS : shards }, (_, index) => shardName(index));
}

/**
 * Returns one page in exact time order. If a shard may have more results, everything after its last result is left for
 * the next page. Firestore bills one read per shard even for an empty result, so a single read first checks whether any
 * stream is in the state.
 */
export async function pageOf(
  streams: CollectionReference,
  query: StreamQuery,
  shards: number,
  nowMs: number,
): Promise<Found> {
  const sdk = sdkOf(streams.firestore);
  const { state, forMs = 0, limit, after } = query;
  const place = after === undefined ? undefined : placeOf(after);
  if (state === 'any') return anyPage(streams, limit, place);
  const until = nowMs - forMs;
  if (place === undefined && state !== 'blocked') {
    const any = await firstFrom(streams, state, '');
    if (any.empty) return { documents: [], nowMs: millisOf(any.readTime) };
  }
  const names = await shardsOf(streams, state, shards);
  const share = Math.min(limit, Math.max(SMALLEST_SHARE, Math.ceil(limit / names.length)));
  const answers = await Promise.all(
    names.map(async (shard) => {
      const all = within(streams, state, shard, until).orderBy(sdk.FieldPath.documentId()).limit(share);
      const rest = place === undefined ? all : all.startAfter(`${shard}${place[0]}`, streams.doc(place[1]));
      return atMost(share, await rest.get());
    }),
  );
  const at = (document: QueryDocumentSnapshot): string =>
    `${sortedTime(document.get(FIELD[state]))} ${document.id}`;
  const ends = answers
    .filter(({ docs }) => docs.length === share)
    .flatMap(({ docs }) => docs.slice(-1).map(at))
    .toSorted();
  const sorted = answers
    .flatMap(({ docs }) => docs)
    .map((document) => ({ document, at: at(document) }))
    .toSorted((left, right) => (left.at < right.at ? -1 : 1));
  const [end] = ends;
  const known = end === undefined ? sorted : sorted.filter((one) => one.at <= end);
  const page = known.slice(0, limit);
  const last = page.at(-1);
  const more = last !== undefined && (end !== undefined || known.length > limit);
  return {
    documents: page.map(({ document }) => document),
    nowMs: Math.max(...answers.map(({ readTime }) => millisOf(readTime))),
    ...(more && { next: tokenOf(last.at.split(' ')) }),
  };
}

async function anyPage(
  streams: CollectionReference,
  limit: number,
  place: Place | undefined,
): Promise<Found> {
  const sdk = sdkOf(streams.firestore);
  const all = streams.orderBy(sdk.FieldPath.documentId()).limit(limit + 1);
  const found = await (place === undefined ? all : all.startAfter(streams.doc(place[1]))).get();
  const documents = found.docs.slice(0, limit);
  const last = documents.at(-1);
  return {
    documents,
    nowMs: millisOf(found.readTime),
    ...(last !== undefined && found.size > limit && { next: tokenOf(['', last.id]) }),
  };
}

export async function countOf(
  streams: CollectionReference,
  state: ListedState,
  shards: number,
  nowMs: number,
): Promise<number> {
  const queries =
    state === 'any'
      ? [streams]
      : (await shardsOf(streams, state, shards)).map((shard) => within(streams, state, shard, nowMs));
  const counts = await Promise.all(queries.map(countMatches));
  return counts.reduce((sum, count) => sum + count, 0);
}

function within(streams: CollectionReference, state: TimedState, shard: string, untilMs: number): Query {
  const until = sortable(shard, Math.max(0, Math.floor(untilMs)));
  return streams.where(FIELD[state], '>=', shard).where(FIELD[state], '<=', until).orderBy(FIELD[state]);
}

const tokenOf = (parts: readonly string[]): string =>
  Buffer.from(JSON.stringify(parts)).toString('base64url');

function placeOf(token: string): Place {
  try {
    const parts: unknown = JSON.parse(Buffer.from(token, 'base64url').toString());
    if (Array.isArray(parts) && parts.length === 2 && /^[\w-]{1,100}$/.test(String(parts[1])))
      return [String(parts[0]), String(parts[1])];
  } catch {
    // An invalid token is rejected below.
  }
  throw refused('pageToken', token, 'the nextPageToken from a list with the same state');
}
