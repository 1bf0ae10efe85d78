/**
 * Reschedules, deletes and finds unordered rows in Firestore. The IDs of a group's rows sort together, so finding them
 * needs no index.
 */
import type { CollectionReference, Firestore } from '@google-cloud/firestore';
import type { Calls } from '../../firestore/calls.ts';
import { freeMsOf, leaseFields, movedFields, rowOfFields } from './rows.ts';
import { at, refusable, timestampAt } from '../../firestore/timestamps.ts';
import { selectFields } from '../../firestore/select.ts';
import { dataOf, getAtMost } from '../../firestore/values.ts';
import type { RelayStore } from '../outbox-store.ts';
import { sdkOf } from '../../firestore/copy.ts';

/** The number of deletes per commit, far below the 10 MiB request limit. */
const REMOVALS = 500;

export function firestoreGroups(
  firestore: Firestore,
  calls: Calls,
  rows: CollectionReference,
  shards: number,
): Pick<RelayStore, 'reschedule' | 'remove' | 'first' | 'behind' | 'defer'> {
  const sdk = sdkOf(firestore);
  const { call } = calls;
  const unlessRefused = refusable(calls);
  const byName = rows.orderBy(sdk.FieldPath.documentId());
  return {
    async reschedule(id, version, how, { removed, next } = { removed: [], next: id }) {
      const failed = 'code' in how;
      const fields = failed
        ? { state: 'failed', pendingAt: sdk.FieldValue.delete(), failedAt: sdk.FieldValue.serverTimestamp() }
        : {
            attempts: how.attempts,
            nextTryAt: how.nextTryMs === 0 ? null : timestampAt(sdk, how.nextTryMs),
            ...movedFields(sdk, id, how.nextTryMs, shards),
          };
      const failure = failed ? { failure: { code: how.code, text: how.text } } : {};
      await unlessRefused('write of a row', async () => {
        const batch = firestore.batch();
        const all = { ...fields, ...failure, ...leaseFields(sdk, undefined) };
        if (next === id && version !== undefined) batch.update(rows.doc(id), all, at(sdk, version));
        else batch.update(rows.doc(next), all);
        for (const gone of removed) {
          if (gone === id && version !== undefined) batch.delete(rows.doc(gone), at(sdk, version));
          else batch.delete(rows.doc(gone));
        }
        return (await batch.commit())[0];
      });
    },
    async remove(ids) {
      for (let from = 0; from < ids.length; from += REMOVALS) {
        const batch = firestore.batch();
        for (const id of ids.slice(from, from + REMOVALS)) batch.delete(rows.doc(id));
        await call('removal of rows', () => batch.commit());
      }
    },
    first: (prefix) =>
      call('look for the rows of a delivery', async () => {
        const named = byName.startAt(prefix).endAt(`${prefix}~`);
        const { docs, readTime } = await selectFields(
          named,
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
        return { id: row.id, isFailed, freeMs: freeMsOf(dataOf(row)), nowMs: readTime.toMillis() };
      }),
    behind: (group, id, limit) =>
      call('query of the rows of a delivery', async () => {
        const docs = await getAtMost(byName.startAfter(id).endAt(`${group}.~`), limit);
        return docs.map((document) => rowOfFields(document.id, dataOf(document)));
      }),
    async defer({ id, version }, untilMs) {
      await unlessRefused('write of a row', () =>
        rows.doc(id).update(movedFields(sdk, id, untilMs, shards), at(sdk, version)),
      );
    },
  };
}
