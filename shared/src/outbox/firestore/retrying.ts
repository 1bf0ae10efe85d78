/**
 * Finds the streams and unordered rows that have failed and will be tried again. `attempts` has no index, so the search
 * starts from the first pending rows and parked streams of each shard, whether or not they are due.
 */
import type { CollectionReference } from '@google-cloud/firestore';
import type { Calls } from '../../firestore/calls.ts';
import { sdkOf } from '../../firestore/client-sdk.ts';
import { selectFields } from '../../firestore/select.ts';
import { fieldOf } from '../../firestore/values.ts';
import type { RelayStore, RetryingRow, RetryingStream } from '../outbox-store.ts';
import { PENDING_FIELDS, pendingRowOf, shardPath, streamId } from './rows.ts';

export async function findRetryingStreams(
  store: Pick<RelayStore, 'shards' | 'readStream' | 'after'>,
  call: Calls['call'],
  rows: CollectionReference,
  limit: number,
): Promise<readonly RetryingStream[]> {
  const sdk = sdkOf(rows.firestore);
  const readShardStreams = (shard: number) =>
    call('query of pending rows', async () => {
      const query = rows.orderBy(shardPath(sdk, shard)).limit(limit);
      const { docs } = await selectFields(query, ...PENDING_FIELDS).get();
      return docs
        .map((document) => pendingRowOf(sdk, document, shard))
        .flatMap(({ stream, place }) => stream ?? (place ? { key: place.key, epoch: place.epoch } : []));
    });
  const resultsByShard = await Promise.all(
    Array.from({ length: store.shards }, (_, shard) => readShardStreams(shard)),
  );
  const streamsById = new Map(resultsByShard.flat().map((ref) => [streamId(ref), ref]));
  const retryingStreams = await Promise.all(
    [...streamsById.values()].map(async (ref) => {
      const { state } = await store.readStream(ref);
      if (state === undefined || state.attempts === 0 || state.blocked !== undefined) return [];
      const next = await store.after(ref, state.sent, 1);
      const { attempts } = state;
      return next.map(({ place, topic }) => ({ ...ref, number: place.number, attempts, topic }));
    }),
  );
  return retryingStreams
    .flat()
    .toSorted((a, b) => b.attempts - a.attempts)
    .slice(0, limit);
}

/** The index is ascending only, so a backlog of more than `limit` due rows in a shard hides that shard's retries. */
export async function findRetryingRows(
  shards: number,
  call: Calls['call'],
  rows: CollectionReference,
  limit: number,
): Promise<readonly RetryingRow[]> {
  const sdk = sdkOf(rows.firestore);
  const readShardRows = (shard: number) =>
    call('query of pending rows', async () => {
      const query = rows.orderBy(shardPath(sdk, shard)).limit(limit);
      const { docs } = await selectFields(query, 'attempts', 'topic').get();
      return docs.map((document) => ({
        id: document.id,
        attempts: Number(fieldOf(document, 'attempts') ?? 0),
        topic: String(document.get('topic')),
      }));
    });
  const resultsByShard = await Promise.all(
    Array.from({ length: shards }, (_, shard) => readShardRows(shard)),
  );
  return resultsByShard
    .flat()
    .filter(({ attempts }) => attempts > 0)
    .toSorted((a, b) => b.attempts - a.attempts)
    .slice(0, limit);
}
