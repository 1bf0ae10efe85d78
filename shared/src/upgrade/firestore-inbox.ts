/**
 * Moves the inbox's unpublished messages from their own collection into the outbox rows.
 *
 * The rows of one delivery form a group that is published in order. A group moves in one commit, so a relay never
 * sees part of it. It fits in memory, because the first release wrote it in one commit too.
 */
import type { DocumentData, QueryDocumentSnapshot } from '@google-cloud/firestore';
import { forEachAtMost } from '../async/pool.ts';
import { newRowFields } from '../outbox/firestore/rows.ts';
import { type OutboxTarget, topicOf } from './firestore-outbox.ts';
import { CONCURRENCY, convert, type UpgradeResult, type UpgradeRun } from './firestore-run.ts';
import { LIBRARY_SDK } from './firestore-sdk.ts';

type DeliveryRows = readonly [QueryDocumentSnapshot, ...QueryDocumentSnapshot[]];

export function upgradeInboxRows(run: UpgradeRun, collection: string, target: OutboxTarget): Promise<void> {
  const groups = groupRows(run.scan(run.firestore.collection(collection)));
  return forEachAtMost(CONCURRENCY, groups, (group) =>
    run.attempt('inboxRows', group[0].ref.path, () => moveGroup(run, group, target), group.length),
  );
}

/** A row's ID is `<claim key>.<owner hash>.<position>`. Returns an empty string for an ID without a dot. */
const groupOf = (id: string): string => id.slice(0, Math.max(0, id.lastIndexOf('.')));

async function* groupRows(rows: AsyncIterable<QueryDocumentSnapshot>): AsyncIterable<DeliveryRows> {
  let group: [...DeliveryRows] | undefined;
  for await (const row of rows) {
    const name = groupOf(row.id);
    if (group !== undefined && name !== '' && name === groupOf(group[0].id)) {
      group.push(row);
      continue;
    }
    if (group !== undefined) yield group;
    group = [row];
  }
  if (group !== undefined) yield group;
}

async function moveGroup(run: UpgradeRun, group: DeliveryRows, target: OutboxTarget): Promise<UpgradeResult> {
  const rows = run.firestore.collection(target.rows);
  await run.commit((batch) => {
    for (const [index, document] of group.entries()) {
      const position = { index, count: group.length };
      const fields = convert(document, [1], (old) => rowFields(document.id, old, position, target));
      batch.create(rows.doc(document.id), fields);
      batch.delete(document.ref, { lastUpdateTime: document.updateTime });
    }
  });
  return 'upgraded';
}

function rowFields(
  id: string,
  old: DocumentData,
  position: Readonly<{ index: number; count: number }>,
  { project, shards }: OutboxTarget,
): DocumentData {
  const { state, message, createdAt } = old;
  const group = groupOf(id);
  if (group === '' || state !== 'pending' || !(message instanceof Uint8Array)) {
    throw new Error('it is not a pending inbox row with a message');
  }
  const row = { id, topic: topicOf(old, project), message, group };
  return {
    ...newRowFields(LIBRARY_SDK, row, { ...position, lease: undefined, shards }),
    ...(createdAt !== undefined && { createdAt }),
  };
}
