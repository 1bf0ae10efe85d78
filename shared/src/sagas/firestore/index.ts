/**
 * Stores saga instances and step records in Firestore, one document each, with hashes as IDs. They are read and written
 * in the inbox's transaction.
 *
 * Each query uses one field (`wake` or `byState`), which Firestore indexes automatically. Exempt the other fields from
 * indexing, and put a TTL policy on `expiresAt`. `wake` is sharded. `byState` is not, and changes when an instance
 * starts, changes state or is parked. Firestore scales such an index range only gradually beyond 500 writes per second
 * (https://cloud.google.com/firestore/docs/best-practices#hotspots).
 */
import type { Firestore, Transaction } from '@google-cloud/firestore';
import { boundedCalls, CALL_SHAPE, type CallOptions } from '../../firestore/calls.ts';
import { checkedFirestore, sdkOf } from '../../firestore/client-sdk.ts';
import { inRange, pageOf } from '../../firestore/pages.ts';
import { tryProjectOf } from '../../firestore/project.ts';
import { selectFields } from '../../firestore/select.ts';
import { limitResults } from '../../firestore/values.ts';
import { checkOptions, text } from '../../core/options.ts';
import { dueMsOf, DEFAULT_SHARDS, shardCount } from '../../core/shards.ts';
import { instanceFields, instanceOf, recordFields, recordOf } from './documents.ts';
import { bufferedTransactions } from './buffered-writes.ts';
import { instanceId, type SagaRef } from '../instance.ts';
import { SAGA_TIMES, type SagaStore } from '../saga-store.ts';
import { dueRange, matchesQuery, listRange } from '../sort-keys.ts';
import { stepRecordId, type StepRecords, type StepRef } from '../step-records.ts';

export {
  type FirestoreLocks,
  firestoreLocks,
  type FirestoreLocksOptions,
  reread,
  type SemanticLock,
  versionOf,
} from './locks.ts';
export { firestoreTraces, type FirestoreTracesOptions } from './traces.ts';

export type FirestoreSagasOptions = CallOptions &
  Readonly<{
    /** The collection for instances (default `pubsub-guarantees-sagas`). */
    collection?: string;
    /**
     * The number of index shards that the sweep reads (default 16, from 1 to 256). Every process that writes or sweeps
     * these instances must use the same value.
     */
    shards?: number;
  }>;

export type FirestoreStepRecordsOptions = CallOptions &
  Readonly<{
    /** The collection for step records (default `pubsub-guarantees-saga-steps`). */
    collection?: string;
  }>;

/**
 * Creates an orchestrator's instance store in Firestore. You remain responsible for terminating the client. Throws
 * ConfigError for an invalid option.
 *
 * @example
 * const store = firestoreSagas(firestore);
 * const run = orchestrator(store, [placeOrder], { topic: 'saga', projectId: 'shop' });
 * const handle = inbox(firestoreInbox(firestore), { publisher })(run);
 */
export function firestoreSagas(
  firestore: Firestore,
  options: FirestoreSagasOptions = {},
): SagaStore<Transaction> {
  checkedFirestore(firestore);
  checkOptions<FirestoreSagasOptions>(options, { ...CALL_SHAPE, collection: text, shards: shardCount });
  const sdk = sdkOf(firestore);
  const { collection = 'pubsub-guarantees-sagas', shards = DEFAULT_SHARDS } = options;
  const calls = boundedCalls(options);
  const instances = checkedFirestore(firestore).collection(collection);
  const documentFor = (ref: SagaRef) => instances.doc(instanceId(ref));

  // The server's clock minus the local clock, measured by the latest query. It corrects the cutoff for due instances.
  let skewMs = 0;

  return {
    project: () => tryProjectOf(firestore),
    shards,
    async readIn(transaction, ref) {
      const snapshot = await transaction.get(documentFor(ref));
      return { instance: instanceOf(snapshot), nowMs: snapshot.readTime.toMillis() };
    },
    writeIn: (transaction, instance) =>
      void transaction.set(documentFor(instance.ref), instanceFields(sdk, instance, shards, SAGA_TIMES)),
    read: (ref) =>
      calls.call('read of a saga', async () => {
        const snapshot = await documentFor(ref).get();
        return { instance: instanceOf(snapshot), nowMs: snapshot.readTime.toMillis() };
      }),
    due: (consumer, shard, graceMs, limit, after) =>
      calls.call('query of sagas to wake', async () => {
        const range = dueRange(consumer, shard, calls.clock.now() + skewMs - graceMs);
        const pageQuery = inRange(instances, range, limit, after);
        const { docs, readTime } = limitResults(limit, await selectFields(pageQuery, 'saga', 'id').get());
        skewMs = readTime.toMillis() - calls.clock.now();
        const items = docs.map((document) => ({
          ref: { consumer, saga: String(document.get('saga')), id: String(document.get('id')) },
          wakeAtMs: dueMsOf(String(document.get(range.field))),
        }));
        return pageOf(docs, range.field, limit, items);
      }),
    list: (query) =>
      calls.call('query of sagas', async () => {
        const range = listRange(query);
        const { docs } = limitResults(
          query.limit,
          await inRange(instances, range, query.limit, query.after).get(),
        );
        const pageInstances = docs
          .map((document) => instanceOf(document))
          .filter((parsedInstance) => parsedInstance !== undefined);
        const items = pageInstances.filter((instance) => matchesQuery(instance, query));
        return pageOf(docs, range.field, query.limit, items);
      }),
  };
}

/**
 * Creates a participant's step record store in Firestore. You remain responsible for terminating the client. Throws
 * ConfigError for an invalid option.
 *
 * @example
 * const credit = participant(firestoreStepRecords(firestore), { replyTo: ['projects/shop/topics/saga'], steps });
 */
export function firestoreStepRecords(
  firestore: Firestore,
  options: FirestoreStepRecordsOptions = {},
): StepRecords<Transaction> {
  checkedFirestore(firestore);
  checkOptions<FirestoreStepRecordsOptions>(options, { ...CALL_SHAPE, collection: text });
  const sdk = sdkOf(firestore);
  const { collection = 'pubsub-guarantees-saga-steps' } = options;
  const calls = boundedCalls(options);
  const records = checkedFirestore(firestore).collection(collection);
  const documentFor = (ref: StepRef) => records.doc(stepRecordId(ref));

  return {
    project: () => tryProjectOf(firestore),
    readIn: async (transaction, ref) => recordOf(await transaction.get(documentFor(ref))),
    writeIn: (transaction, record) =>
      void transaction.set(documentFor(record.ref), recordFields(sdk, record, calls.clock.now())),
    buffered: bufferedTransactions(),
    change: (ref, rule) =>
      calls.transaction('change of a step record', (checkDeadline) =>
        firestore.runTransaction(
          async (transaction) => {
            checkDeadline();
            const { answer, record } = rule(recordOf(await transaction.get(documentFor(ref))));
            if (record !== undefined)
              transaction.set(documentFor(ref), recordFields(sdk, record, calls.clock.now()));
            checkDeadline();
            return answer;
          },
          { maxAttempts: calls.maxAttempts },
        ),
      ),
  };
}
