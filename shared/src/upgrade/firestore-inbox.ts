/**
 * Moves the inbox's unpublished messages from their own collection into the outbox rows.
 *
 * The rows of one delivery form a group that is published in order. A group moves in one commit, so a relay never
 * sees part of it. It fits in memory, because the first release wrote it in one commit too.
 */
import type { DocumentData, QueryDocumentSnapshot } from '@google-cloud/firestore';
import { forEachWithConcurrency } from '../async/pool.ts';
import { newRowFields } from '../outbox/firestore/rows.ts';
import { type OutboxTarget, topicOf } from './firestore-outbox.ts';
import { UPGRADE_CONCURRENCY, convert, type UpgradeResult, type UpgradeRun } from './firestore-run.ts';
import { LIBRARY_SDK } from './firestore-sdk.ts';

type DeliveryRows = readonly [QueryDocumentSnapshot, ...QueryDocumentSnapshot[]];

export function upgradeInboxRows(run: UpgradeRun, collection: string, target: OutboxTarget): Promise<void> {
  const rowGroups = groupRows(run.scan(run.firestore.collection(collection)));
  return forEachWithConcurrency(UPGRADE_CONCURRENCY, rowGroups, (rowGroup) =>
    run.attempt('inboxRows', rowGroup[0].ref.path, () => moveGroup(run, rowGroup, target), rowGroup.length),
  );
}

/** A row's ID is `<claim key>.<owner hash>.<position>`. Returns an empty string for an ID without a dot. */
const groupIdOf = (id: string): string => id.slice(0, Math.max(0, id.lastIndexOf('.')));

async function* groupRows(rows: AsyncIterable<QueryDocumentSnapshot>): AsyncIterable<DeliveryRows> {
  let rowGroup: [...DeliveryRows] | undefined;
  for await (const row of rows) {
    const name = groupIdOf(row.id);
    if (rowGroup !== undefined && name !== '' && name === groupIdOf(rowGroup[0].id)) {
      rowGroup.push(row);
      continue;
    }
    if (rowGroup !== undefined) yield rowGroup;
    rowGroup = [row];
  }
  if (rowGroup !== undefined) yield rowGroup;
}

async function moveGroup(
  run: UpgradeRun,
  rowGroup: DeliveryRows,
  target: OutboxTarget,
): Promise<UpgradeResult> {
  const rows = run.firestore.collection(target.rows);
  await run.commit((batch) => {
    for (const [index, document] of rowGroup.entries()) {
      const position = { index, count: rowGroup.length };
      const fields = convert(document, [1], (oldFields) =>
        rowFields(document.id, oldFields, position, target),
      );
      batch.create(rows.doc(document.id), fields);
      batch.delete(document.ref, { lastUpdateTime: document.updateTime });
    }
  });
  return 'upgraded';
}

function rowFields(
  id: string,
  oldFields: DocumentData,
  position: Readonly<{ index: number; count: number }>,
  { project, shards }: OutboxTarget,
): DocumentData {
  const { state, message, createdAt } = oldFields;
  const groupId = groupIdOf(id);
  if (groupId === '' || state !== 'pending' || !(message instanceof Uint8Array)) {
    throw new Error('it is not a pending inbox row with a message');
  }
  const row = { id, topic: topicOf(oldFields, project), message, group: groupId };
  return {
    ...newRowFields(LIBRARY_SDK, row, { ...position, lease: undefined, shards }),
    ...(createdAt !== undefined && { createdAt }),
  };
}
