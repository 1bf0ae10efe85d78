/**
 * Reschedules, deletes and finds unordered rows in Firestore. The IDs of a group's rows sort together, so finding them
 * needs no index.
 */
import type { CollectionReference, Firestore } from '@google-cloud/firestore';
import type { Calls } from '../../firestore/calls.ts';
import { readRows } from './read-rows.ts';
import { leasableAtMsOf, leaseFields, dueTimeFields, rowOfFields } from './rows.ts';
import { versionPrecondition, createConditionalWriter, timestampAt } from '../../firestore/timestamps.ts';
import { selectFields } from '../../firestore/select.ts';
import { dataOf } from '../../firestore/values.ts';
import type { RelayStore } from '../outbox-store.ts';
import { sdkOf } from '../../firestore/client-sdk.ts';

/** The number of deletes per commit, far below the 10 MiB request limit. */
const MAX_DELETES_PER_COMMIT = 500;

export function firestoreGroups(
  firestore: Firestore,
  calls: Calls,
  rows: CollectionReference,
  shards: number,
): Pick<RelayStore, 'reschedule' | 'remove' | 'first' | 'behind' | 'defer'> {
  const sdk = sdkOf(firestore);
  const { call } = calls;
  const conditionalWrite = createConditionalWriter(calls);
  const byDocumentId = rows.orderBy(sdk.FieldPath.documentId());
  return {
    async reschedule(id, version, change, { removed, next } = { removed: [], next: id }) {
      const isPermanentFailure = 'code' in change;
      const fields = isPermanentFailure
        ? { state: 'failed', pendingAt: sdk.FieldValue.delete(), failedAt: sdk.FieldValue.serverTimestamp() }
        : {
            attempts: change.attempts,
            nextTryAt: change.nextTryMs === 0 ? null : timestampAt(sdk, change.nextTryMs),
            ...dueTimeFields(sdk, id, change.nextTryMs, shards),
          };
      const failureFields = isPermanentFailure ? { failure: { code: change.code, text: change.text } } : {};
      await conditionalWrite('write of a row', async () => {
        const batch = firestore.batch();
        const updateFields = { ...fields, ...failureFields, ...leaseFields(sdk, undefined) };
        if (next === id && version !== undefined)
          batch.update(rows.doc(id), updateFields, versionPrecondition(sdk, version));
        else batch.update(rows.doc(next), updateFields);
        for (const removedId of removed) {
          if (removedId === id && version !== undefined)
            batch.delete(rows.doc(removedId), versionPrecondition(sdk, version));
          else batch.delete(rows.doc(removedId));
        }
        return (await batch.commit())[0];
      });
    },
    async remove(ids) {
      for (let batchStart = 0; batchStart < ids.length; batchStart += MAX_DELETES_PER_COMMIT) {
        const batch = firestore.batch();
        for (const id of ids.slice(batchStart, batchStart + MAX_DELETES_PER_COMMIT))
          batch.delete(rows.doc(id));
        await call('removal of rows', () => batch.commit());
      }
    },
    first: (prefix) =>
      call('look for the rows of a delivery', async () => {
        const prefixQuery = byDocumentId.startAt(prefix).endAt(`${prefix}~`);
        const { docs, readTime } = await selectFields(
          prefixQuery,
          'state',
          'owner',
          'leasedAt',
          'leaseMs',
          'nextTryAt',
        )
          .limit(1)
          .get();
        const [row] = docs;
        if (row === undefined) return undefined;
        const isFailed = row.get('state') === 'failed';
        return { id: row.id, isFailed, freeMs: leasableAtMsOf(dataOf(row)), nowMs: readTime.toMillis() };
      }),
    behind: (group, id, limit, maxBytes) =>
      call('query of the rows of a delivery', () =>
        readRows(byDocumentId.startAfter(id).endAt(`${group}.~`), { limit, maxBytes }, (document) =>
          rowOfFields(document.id, dataOf(document)),
        ),
      ),
    async defer({ id, version }, untilMs) {
      await conditionalWrite('write of a row', () =>
        rows.doc(id).update(dueTimeFields(sdk, id, untilMs, shards), versionPrecondition(sdk, version)),
      );
    },
  };
}
