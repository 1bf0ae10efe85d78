/**
 * Finds the streams whose next row has failed and will be tried again. `attempts` has no index, so the search starts from
 * the first pending rows and parked streams of each shard, whether or not they are due.
 */
import type { CollectionReference } from '@google-cloud/firestore';
import type { Calls } from '../../firestore/calls.ts';
import { sdkOf } from '../../firestore/copy.ts';
import { selectFields } from '../../firestore/select.ts';
import type { RelayStore, RetryingStream } from '../outbox-store.ts';
import { PENDING_FIELDS, pendingRowOf, shardPath, streamId } from './rows.ts';

export async function findRetrying(
  store: Pick<RelayStore, 'shards' | 'readStream' | 'after'>,
  call: Calls['call'],
  rows: CollectionReference,
  limit: number,
): Promise<readonly RetryingStream[]> {
  const sdk = sdkOf(rows.firestore);
  const streamsIn = (shard: number) =>
    call('query of pending rows', async () => {
      const query = rows.orderBy(shardPath(sdk, shard)).limit(limit);
      const { docs } = await selectFields(query, ...PENDING_FIELDS).get();
      return docs
        .map((document) => pendingRowOf(sdk, document, shard))
        .flatMap(({ stream, place }) => stream ?? (place ? { key: place.key, epoch: place.epoch } : []));
    });
  const pending = await Promise.all(Array.from({ length: store.shards }, (_, shard) => streamsIn(shard)));
  const distinct = new Map(pending.flat().map((ref) => [streamId(ref), ref]));
  const found = await Promise.all(
    [...distinct.values()].map(async (ref) => {
      const { state } = await store.readStream(ref);
      if (state === undefined || state.attempts === 0 || state.blocked !== undefined) return [];
      const next = await store.after(ref, state.sent, 1);
      const { attempts } = state;
      return next.map(({ place, topic }) => ({ ...ref, number: place.number, attempts, topic }));
    }),
  );
  return found
    .flat()
    .toSorted((one, other) => other.attempts - one.attempts)
    .slice(0, limit);
}
