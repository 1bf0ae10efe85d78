/**
 * Stores choreography traces in one Firestore collection. Each business action has a document whose ID is a hash. Each
 * handled message has a document whose ID starts with that hash.
 *
 * Unfinished actions are queried by `openSince`. Exempt the other fields from indexing, and put a TTL policy on
 * `expiresAt`.
 */
import type {
  DocumentData,
  DocumentSnapshot,
  Firestore,
  Timestamp,
  Transaction,
} from '@google-cloud/firestore';
import { TransientError } from '../../core/errors.ts';
import { boundedCalls, CALL_SHAPE, type CallOptions } from '../../firestore/calls.ts';
import { checkedFirestore, sdkOf } from '../../firestore/client-sdk.ts';
import { isTimestamp, versionToTimestamp, toVersion } from '../../firestore/timestamps.ts';
import { limitResults, dataOf } from '../../firestore/values.ts';
import { checkOptions, text } from '../../core/options.ts';
import {
  traceDocumentId,
  sortByCommitTime,
  traceRowId,
  TRACE_RETENTION_MS,
  type TraceHead,
  type TraceRow,
  type TraceStore,
} from '../trace-store.ts';

export type FirestoreTracesOptions = CallOptions &
  Readonly<{
    /** The collection for traces (default `pubsub-guarantees-saga-traces`). */
    collection?: string;
  }>;

const FORMAT_VERSION = 1;
/** Sorts after every character of a hash. */
const RANGE_END = '~';

/**
 * Creates a store for choreography traces in Firestore. Traces expire after 90 days. You remain responsible for
 * terminating the client. Throws ConfigError for an invalid option.
 *
 * @example
 * const traces = firestoreTraces(firestore);
 * const stock = correlated({ traces })(handler);
 */
export function firestoreTraces(
  firestore: Firestore,
  options: FirestoreTracesOptions = {},
): TraceStore<Transaction> {
  checkedFirestore(firestore);
  checkOptions<FirestoreTracesOptions>(options, { ...CALL_SHAPE, collection: text });
  const sdk = sdkOf(firestore);
  const { collection = 'pubsub-guarantees-saga-traces' } = options;
  const calls = boundedCalls(options);
  const traces = checkedFirestore(firestore).collection(collection);
  const traceHeadDocument = (correlationId: string) => traces.doc(traceDocumentId(correlationId));
  const commonFields = (correlationId: string): DocumentData => ({
    v: FORMAT_VERSION,
    correlationId,
    expiresAt: sdk.Timestamp.fromMillis(Math.ceil(calls.clock.now()) + TRACE_RETENTION_MS),
  });

  return {
    isKnownIn: async (transaction, id) => (await transaction.get(traceHeadDocument(id))).exists,
    beginIn(transaction, id) {
      const serverTime = sdk.FieldValue.serverTimestamp();
      const fields = {
        ...commonFields(id),
        beganAt: serverTime,
        openSince: serverTime,
        end: null,
        endedAt: null,
      };
      transaction.set(traceHeadDocument(id), fields);
    },
    endIn(transaction, id, end) {
      const fields = { ...commonFields(id), end, endedAt: sdk.FieldValue.serverTimestamp(), openSince: null };
      transaction.set(traceHeadDocument(id), fields, { merge: true });
    },
    writeIn(transaction, row) {
      const { correlationId, consumer, dedupId, causationId, outcome, sent } = row;
      const rowFields = { consumer, dedupId, causationId: causationId ?? null, outcome, sent: [...sent] };
      const fields = { ...commonFields(correlationId), ...rowFields, at: sdk.FieldValue.serverTimestamp() };
      transaction.set(traces.doc(traceRowId(row)), fields);
    },
    read: (id) =>
      calls.call('read of a trace', async () => {
        const name = traceDocumentId(id);
        const [head, { docs }] = await Promise.all([
          traceHeadDocument(id).get(),
          traces
            .where(sdk.FieldPath.documentId(), '>=', `${name}.`)
            .where(sdk.FieldPath.documentId(), '<', `${name}.${RANGE_END}`)
            .get(),
        ]);
        return { head: headOf(head), rows: sortByCommitTime(docs.map(rowOf)) };
      }),
    open: (minAgeMs, limit, after) =>
      calls.call('query of open traces', async () => {
        const cutoffTime = sdk.Timestamp.fromMillis(calls.clock.now() - minAgeMs);
        const query = traces
          .where('openSince', '<=', cutoffTime)
          .orderBy('openSince')
          .orderBy(sdk.FieldPath.documentId())
          .limit(limit);
        const [version = '', lastId = ''] = (after ?? '').split('/');
        const pageQuery =
          after === undefined ? query : query.startAfter(versionToTimestamp(sdk, version), lastId);
        const { docs } = limitResults(limit, await pageQuery.get());
        const items = docs.map((document) => headOf(document)).filter((head) => head !== undefined);
        const lastDocument = docs.at(-1);
        if (docs.length < limit || lastDocument === undefined) return { items };
        return { items, next: `${toVersion(lastDocument.get('openSince') as Timestamp)}/${lastDocument.id}` };
      }),
  };
}

const millisOf = (value: unknown): number | undefined => (isTimestamp(value) ? value.toMillis() : undefined);

function headOf(snapshot: DocumentSnapshot): TraceHead | undefined {
  const data = dataOf(snapshot);
  if (data === undefined) return undefined;
  const { v, correlationId, end, beganAt, endedAt } = data;
  const [beganAtMs, endedAtMs] = [millisOf(beganAt), millisOf(endedAt)];
  const hasEnded = end === 'completed' || end === 'compensated';
  if (v !== FORMAT_VERSION || typeof correlationId !== 'string' || (!hasEnded && beganAtMs === undefined))
    throw unreadableTraceError(snapshot);
  return {
    correlationId,
    ...(beganAtMs !== undefined && { beganAtMs }),
    ...(hasEnded && { end }),
    ...(endedAtMs !== undefined && { endedAtMs }),
  };
}

function rowOf(snapshot: DocumentSnapshot): TraceRow {
  const { v, correlationId, consumer, dedupId, causationId, outcome, sent, at } = dataOf(snapshot) ?? {};
  const atMs = millisOf(at);
  const isValid =
    [correlationId, consumer, dedupId, outcome].every((field) => typeof field === 'string') &&
    (causationId === null || typeof causationId === 'string') &&
    Array.isArray(sent);
  if (v !== FORMAT_VERSION || !isValid || atMs === undefined) throw unreadableTraceError(snapshot);
  const causationField = causationId === null ? {} : { causationId };
  return { correlationId, consumer, dedupId, ...causationField, outcome, sent, atMs };
}

const unreadableTraceError = ({ ref }: DocumentSnapshot): TransientError =>
  new TransientError(
    'UNREADABLE_TRACE',
    `Cannot read document ${ref.path}: it is not a trace in format version ${FORMAT_VERSION}.`,
  );
