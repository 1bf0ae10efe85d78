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
import { checkedFirestore, sdkOf } from '../../firestore/copy.ts';
import { isTimestamp, toTime, toVersion } from '../../firestore/timestamps.ts';
import { atMost, dataOf } from '../../firestore/values.ts';
import { checkOptions, text } from '../../core/options.ts';
import {
  correlationName,
  inOrder,
  rowName,
  TRACE_RETENTION_MS,
  type TraceHead,
  type TraceRow,
  type TraceStore,
} from '../saga-traces.ts';

export type FirestoreTracesOptions = CallOptions &
  Readonly<{
    /** The collection for traces (default `pubsub-guarantees-saga-traces`). */
    collection?: string;
  }>;

const VERSION = 1;
/** Sorts after every character of a hash. */
const LAST = '~';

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
  const at = (correlationId: string) => traces.doc(correlationName(correlationId));
  const common = (correlationId: string): DocumentData => ({
    v: VERSION,
    correlationId,
    expiresAt: sdk.Timestamp.fromMillis(Math.ceil(calls.clock.now()) + TRACE_RETENTION_MS),
  });

  return {
    isKnownIn: async (transaction, id) => (await transaction.get(at(id))).exists,
    beginIn(transaction, id) {
      const now = sdk.FieldValue.serverTimestamp();
      const fields = { ...common(id), beganAt: now, openSince: now, end: null, endedAt: null };
      transaction.set(at(id), fields);
    },
    endIn(transaction, id, end) {
      const fields = { ...common(id), end, endedAt: sdk.FieldValue.serverTimestamp(), openSince: null };
      transaction.set(at(id), fields, { merge: true });
    },
    writeIn(transaction, row) {
      const { correlationId, consumer, dedupId, causationId, outcome, sent } = row;
      const own = { consumer, dedupId, causationId: causationId ?? null, outcome, sent: [...sent] };
      const fields = { ...common(correlationId), ...own, at: sdk.FieldValue.serverTimestamp() };
      transaction.set(traces.doc(rowName(row)), fields);
    },
    read: (id) =>
      calls.call('read of a trace', async () => {
        const name = correlationName(id);
        const [head, { docs }] = await Promise.all([
          at(id).get(),
          traces
            .where(sdk.FieldPath.documentId(), '>=', `${name}.`)
            .where(sdk.FieldPath.documentId(), '<', `${name}.${LAST}`)
            .get(),
        ]);
        return { head: headOf(head), rows: inOrder(docs.map(rowOf)) };
      }),
    open: (olderMs, limit, after) =>
      calls.call('query of open traces', async () => {
        const until = sdk.Timestamp.fromMillis(calls.clock.now() - olderMs);
        const query = traces
          .where('openSince', '<=', until)
          .orderBy('openSince')
          .orderBy(sdk.FieldPath.documentId())
          .limit(limit);
        const [version = '', last = ''] = (after ?? '').split('/');
        const rest = after === undefined ? query : query.startAfter(toTime(sdk, version), last);
        const { docs } = atMost(limit, await rest.get());
        const items = docs.map((document) => headOf(document)).filter((head) => head !== undefined);
        const final = docs.at(-1);
        if (docs.length < limit || final === undefined) return { items };
        return { items, next: `${toVersion(final.get('openSince') as Timestamp)}/${final.id}` };
      }),
  };
}

const millisOf = (value: unknown): number | undefined => (isTimestamp(value) ? value.toMillis() : undefined);

function headOf(snapshot: DocumentSnapshot): TraceHead | undefined {
  const data = dataOf(snapshot);
  if (data === undefined) return undefined;
  const { v, correlationId, end, beganAt, endedAt } = data;
  const [beganAtMs, endedAtMs] = [millisOf(beganAt), millisOf(endedAt)];
  const isEnd = end === 'completed' || end === 'compensated';
  if (v !== VERSION || typeof correlationId !== 'string' || (!isEnd && beganAtMs === undefined))
    throw unreadable(snapshot);
  return {
    correlationId,
    ...(beganAtMs !== undefined && { beganAtMs }),
    ...(isEnd && { end }),
    ...(endedAtMs !== undefined && { endedAtMs }),
  };
}

function rowOf(snapshot: DocumentSnapshot): TraceRow {
  const { v, correlationId, consumer, dedupId, causationId, outcome, sent, at } = dataOf(snapshot) ?? {};
  const atMs = millisOf(at);
  const isWhole =
    [correlationId, consumer, dedupId, outcome].every((field) => typeof field === 'string') &&
    (causationId === null || typeof causationId === 'string') &&
    Array.isArray(sent);
  if (v !== VERSION || !isWhole || atMs === undefined) throw unreadable(snapshot);
  const cause = causationId === null ? {} : { causationId };
  return { correlationId, consumer, dedupId, ...cause, outcome, sent, atMs };
}

const unreadable = ({ ref }: DocumentSnapshot): TransientError =>
  new TransientError(
    'UNREADABLE_TRACE',
    `Cannot read document ${ref.path}: it is not a trace in format version ${VERSION}.`,
  );
