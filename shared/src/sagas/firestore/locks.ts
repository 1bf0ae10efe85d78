/**
 * Helpers for the lack of isolation between sagas: semantic locks and rereading a value. Both work on your own
 * documents in your own transaction.
 *
 * A lock is a field on the document. It has no lease, because every saga ends. It is advisory, so code that does not
 * check it can still write the document.
 */
import type {
  CollectionReference,
  DocumentReference,
  DocumentSnapshot,
  Transaction,
} from '@google-cloud/firestore';
import { ConfigError } from '../../core/errors.ts';
import { toVersion } from '../../firestore/timestamps.ts';
import { boundedCalls } from '../../firestore/calls.ts';
import { selectFields } from '../../firestore/select.ts';
import { checkOptions, port, text } from '../../core/options.ts';
import type { SagaStep } from '../participant.ts';
import { sdkOf } from '../../firestore/client-sdk.ts';

export type FirestoreLocksOptions = Readonly<{
  /** The field that holds the lock, default `lockedBy`. */
  field?: string;
}>;

/** The lock on one document, as a transaction has read it. */
export type SemanticLock = Readonly<{
  /**
   * `mine` means that this instance has the lock, and `taken` that another instance has it. `missing` means that the
   * document does not exist.
   */
  status: 'free' | 'mine' | 'taken' | 'missing';
  /** The document's snapshot, so that you don't need to read it again. */
  snapshot: DocumentSnapshot;
  /** The instance that has the lock, as `<saga>/<sagaId>`. Absent if the document is not locked. */
  heldBy?: string;
  /**
   * Locks the document, unless this instance already has the lock. Throws ConfigError `LOCK_TAKEN` if another instance
   * has it or the document does not exist.
   */
  take(): void;
  /** Unlocks the document if this instance has the lock. Otherwise it does nothing. */
  release(): void;
}>;

/** Semantic locks of sagas on the documents of one collection. */
export type FirestoreLocks = Readonly<{
  /** Reads the document and its lock. Call it before the transaction's first write. */
  read(transaction: Transaction, id: string, saga: Pick<SagaStep, 'saga' | 'id'>): Promise<SemanticLock>;
  /** Returns the documents that an instance has locked. */
  heldBy(saga: string, id: string): Promise<readonly DocumentReference[]>;
}>;

/**
 * Creates semantic locks, which mark a document as in use by a saga instance. The locks are advisory and never expire,
 * so release them in `undo` and in the last retriable step. Throws ConfigError `INVALID_OPTION` for an invalid
 * argument.
 *
 * @example
 * const locks = firestoreLocks(firestore.collection('accounts'));
 * // in `do` of the first step that works on the account
 * const lock = await locks.read(transaction, accountId, saga);
 * if (lock.status === 'taken') return refused('LOCKED');
 * lock.take();
 * // in its `undo`, and in the last retriable step
 * (await locks.read(transaction, accountId, saga)).release();
 */
export function firestoreLocks(
  collection: CollectionReference,
  options: FirestoreLocksOptions = {},
): FirestoreLocks {
  port(['doc', 'where'], "a collection, for example firestore.collection('orders')")(
    'collection',
    collection,
  );
  checkOptions<FirestoreLocksOptions>(options, { field: text });
  const { field = 'lockedBy' } = options;
  const ownerNameOf = ({ saga, id }: Pick<SagaStep, 'saga' | 'id'>): string => `${saga}/${id}`;

  return {
    async read(transaction, id, saga) {
      const ownerName = ownerNameOf(saga);
      const snapshot = await transaction.get(collection.doc(id));
      const value: unknown = snapshot.get(field);
      const heldBy = typeof value === 'string' ? value : undefined;
      const statusIfNotOwner = heldBy === undefined ? 'free' : 'taken';
      const status = heldBy === ownerName ? 'mine' : statusIfNotOwner;
      return {
        status: snapshot.exists ? status : 'missing',
        snapshot,
        ...(heldBy !== undefined && { heldBy }),
        take() {
          if (!snapshot.exists || status === 'taken') {
            const problem = snapshot.exists ? `is locked by ${heldBy}` : 'does not exist';
            throw new ConfigError(
              'LOCK_TAKEN',
              `Document ${snapshot.ref.path} ${problem}. Check the lock's status before you call take().`,
            );
          }
          if (status === 'free') transaction.update(snapshot.ref, { [field]: ownerName });
        },
        release() {
          if (status === 'mine')
            transaction.update(snapshot.ref, { [field]: sdkOf(snapshot.ref.firestore).FieldValue.delete() });
        },
      };
    },
    async heldBy(saga, id) {
      text('saga', saga);
      text('id', id);
      const lockedQuery = selectFields(collection.where(field, '==', ownerNameOf({ saga, id })));
      const { docs } = await boundedCalls({}).call('query of locks', () => lockedQuery.get());
      return docs.map(({ ref }) => ref);
    },
  };
}

/**
 * Returns a string that changes whenever the document changes, or an empty string if the document does not exist. Send
 * it in a command and check it with `reread`.
 *
 * @example
 * const seen = versionOf(await firestore.doc('prices/17').get());
 */
export function versionOf(snapshot: DocumentSnapshot): string {
  port(['get', 'data'], 'a document snapshot')('snapshot', snapshot);
  return snapshot.updateTime === undefined ? '' : toVersion(snapshot.updateTime);
}

/**
 * Returns the document if it still has the version from `versionOf`, and undefined if it has changed. Call it before
 * the transaction's first write.
 *
 * @example
 * const seen = versionOf(await firestore.doc('prices/17').get()); // in the program that starts the saga
 * const isSame = await firestore.runTransaction(
 *   async (transaction) => (await reread(transaction, firestore.doc('prices/17'), seen)) !== undefined,
 * );
 */
export async function reread(
  transaction: Transaction,
  document: DocumentReference,
  version: string,
): Promise<DocumentSnapshot | undefined> {
  port(['get'], 'a Firestore transaction')('transaction', transaction);
  const snapshot = await transaction.get(document);
  return versionOf(snapshot) === version ? snapshot : undefined;
}
