/** Finds the numbered plain rows that are pending or have failed. No index has their key, so it reads every such row. */
import type { CollectionReference, Query, QueryDocumentSnapshot } from '@google-cloud/firestore';
import type { Calls } from '../../firestore/calls.ts';
import { sdkOf } from '../../firestore/client-sdk.ts';
import { selectFields } from '../../firestore/select.ts';
import { limitResults } from '../../firestore/values.ts';
import { isFullTopicName } from '../../publish/topic-name.ts';
import type { UnpublishedPlainRow, UnpublishedPlainRows } from '../outbox-store.ts';
import { numberOfPlainRow, PLAIN_NUMBER_FIELDS } from './plain-rows.ts';
import { shardPath } from './rows.ts';

const PAGE_SIZE = 500;

export async function findUnpublishedPlainRows(
  shards: number,
  call: Calls['call'],
  collection: CollectionReference,
  limit: number,
): Promise<UnpublishedPlainRows> {
  const sdk = sdkOf(collection.firestore);
  // A relay moves a row from shard 0 to another shard, and then to the failed rows. In this order, no move hides a row.
  const queries: readonly Query[] = [
    ...Array.from({ length: shards }, (_, shard) => collection.orderBy(shardPath(sdk, shard))),
    collection.orderBy('failedAt', 'desc'),
  ];
  const rows: UnpublishedPlainRow[] = [];
  let readCount = 0;
  for (const query of queries) {
    let page = selectFields(query, 'topic', 'failedAt', ...PLAIN_NUMBER_FIELDS);
    for (;;) {
      const size = Math.min(PAGE_SIZE, limit - readCount + 1);
      const limitedPage = page.limit(size);
      const { docs } = limitResults(size, await call('query of unpublished rows', () => limitedPage.get()));
      rows.push(...docs.flatMap(numberedRowOf));
      readCount += docs.length;
      if (readCount > limit) return { rows, isComplete: false };
      if (docs.length < size) break;
      page = page.startAfter(docs.at(-1));
    }
  }
  return { rows, isComplete: true };
}

function numberedRowOf(document: QueryDocumentSnapshot): readonly UnpublishedPlainRow[] {
  const place = numberOfPlainRow(document);
  if (place === undefined) return [];
  const topic: unknown = document.get('topic');
  const isFailed = document.get('failedAt') !== undefined;
  return [{ ...place, isFailed, ...(typeof topic === 'string' && isFullTopicName(topic) && { topic }) }];
}
