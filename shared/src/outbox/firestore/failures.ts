/** Lists the Firestore outbox's blocked streams and failed unordered rows, and reopens failed rows. */
import type { CollectionReference, Firestore } from '@google-cloud/firestore';
import type { Calls } from '../../firestore/calls.ts';
import { selectFields } from '../../firestore/select.ts';
import { limitResults, fieldOf } from '../../firestore/values.ts';
import { reopenedFields } from './rows.ts';
import type { RowFailure, RelayStore } from '../outbox-store.ts';
import { sdkOf } from '../../firestore/client-sdk.ts';

export function firestoreFailures(
  firestore: Firestore,
  call: Calls['call'],
  rows: CollectionReference,
  streams: CollectionReference,
): Pick<RelayStore, 'listFailures' | 'reopen'> {
  const sdk = sdkOf(firestore);
  return {
    listFailures: (limit) =>
      call('query of what is blocked', async () => {
        const [blockedStreams, failedRows] = await Promise.all([
          streams
            .orderBy('blockedAt', 'desc')
            .where('blockedAt', '>', new sdk.Timestamp(0, 0))
            .limit(limit)
            .get(),
          selectFields(rows.orderBy('failedAt', 'desc').limit(limit), 'failure').get(),
        ]);
        return {
          streams: limitResults(limit, blockedStreams).docs.map((document) => ({
            ref: { key: String(document.get('key')), epoch: String(document.get('epoch')) },
            blocked: fieldOf(document, 'blocked') as RowFailure,
            sent: Number(document.get('sent')),
          })),
          rows: limitResults(limit, failedRows).docs.map((document) => ({
            id: document.id,
            code: String(document.get('failure.code')),
            text: String(document.get('failure.text')),
          })),
        };
      }),
    reopen: (id) =>
      call('write of a row', () =>
        firestore.runTransaction(async (transaction) => {
          if ((await transaction.get(rows.doc(id))).get('state') !== 'failed') return false;
          transaction.update(rows.doc(id), {
            state: 'pending',
            attempts: 0,
            nextTryAt: null,
            ...reopenedFields(sdk),
            failedAt: sdk.FieldValue.delete(),
            failure: sdk.FieldValue.delete(),
          });
          return true;
        }),
      ),
  };
}
