/**
 * Stores choreography traces in Postgres: one row per business action and one per handled message. They are written in
 * the message's transaction.
 */
import { TransientError } from '../../core/errors.ts';
import { jsonOf, type PostgresPool } from '../../postgres/connection.ts';
import { cursorOf, readForUpdate, sendInTransaction } from '../../postgres/statements.ts';
import { asciiJson, storableText } from '../../postgres/text.ts';
import type { PostgresTransaction } from '../../postgres/transaction.ts';
import { type PostgresSagasOptions, setUpSagaStore } from './store-setup.ts';
import {
  traceDocumentId,
  sortByCommitTime,
  traceRowId,
  TRACE_RETENTION_MS,
  type TraceEnd,
  type TraceHead,
  type TraceRow,
  type TraceStore,
} from '../trace-store.ts';

const FORMAT_VERSION = 1;

/** Rows are found by a hash, so the IDs in their columns can be escaped. */
const toStorableText = (text: string): string => storableText(text, 'UTF8');

type StoredTraceHead = Readonly<{
  v: number;
  correlationId: string;
  beganMs: number | null;
  endedMs: number | null;
  ending: TraceEnd | null;
}>;
type StoredTraceRow = Omit<TraceRow, 'correlationId' | 'causationId' | 'atMs'> &
  Readonly<{ v: number; causationId: string | null; atMs: number }>;

/**
 * Creates a store for choreography traces in Postgres. Traces expire after 90 days. You remain responsible for closing
 * the pool. Throws ConfigError for an invalid option.
 *
 * @example
 * const traces = postgresTraces(pool);
 * const stock = correlated({ traces, records: postgresStepRecords(pool) })(handler);
 */
export function postgresTraces(
  pool: PostgresPool,
  options: PostgresSagasOptions = {},
): TraceStore<PostgresTransaction> {
  const { schema, s, query, cleanup } = setUpSagaStore(pool, options);
  // Postgres evaluates a subquery once, so the value can bound an index scan.
  const nowSql = `(select ${s}.saga_now_ms())`;
  const expiresSql = `${nowSql} + ${TRACE_RETENTION_MS}`;
  const TRACE_HEAD_SQL = `json_build_object('v', t.v, 'correlationId', t.correlation_id, 'beganMs', t.began_ms,
    'endedMs', t.ended_ms, 'ending', t.ending)`;

  return {
    async isKnownIn(tx, correlationId) {
      const text = `select ${TRACE_HEAD_SQL}::text as answer from ${s}.saga_trace t where t.id = $1`;
      const id = traceDocumentId(correlationId);
      return (
        (await readForUpdate<StoredTraceHead>(tx, { what: 'a trace', text, id, scope: schema })) !== undefined
      );
    },
    beginIn(tx, correlationId) {
      const text = `insert into ${s}.saga_trace as t (id, v, correlation_id, began_ms, expires_ms)
        values ($1, ${FORMAT_VERSION}, $2, ${nowSql}, ${expiresSql})
        on conflict (id) do update set began_ms = excluded.began_ms, expires_ms = excluded.expires_ms`;
      sendInTransaction(tx, text, [traceDocumentId(correlationId), toStorableText(correlationId)]);
    },
    endIn(tx, correlationId, end) {
      const text = `insert into ${s}.saga_trace as t (id, v, correlation_id, ended_ms, ending, expires_ms)
        values ($1, ${FORMAT_VERSION}, $2, ${nowSql}, $3, ${expiresSql})
        on conflict (id) do update set ended_ms = excluded.ended_ms, ending = excluded.ending,
          expires_ms = excluded.expires_ms`;
      sendInTransaction(tx, text, [traceDocumentId(correlationId), toStorableText(correlationId), end]);
    },
    writeIn(tx, row) {
      const { correlationId, consumer, dedupId, causationId, outcome, sent } = row;
      const text = `insert into ${s}.saga_trace_row as t (id, v, trace, consumer, dedup_id, causation_id, outcome, sent,
          at_ms, expires_ms)
        values ($1, ${FORMAT_VERSION}, $2, $3, $4, $5, $6, $7::json, ${nowSql}, ${expiresSql})
        on conflict (id) do update set v = excluded.v, causation_id = excluded.causation_id, outcome = excluded.outcome,
          sent = excluded.sent, at_ms = excluded.at_ms, expires_ms = excluded.expires_ms`;
      sendInTransaction(tx, text, [
        traceRowId(row),
        traceDocumentId(correlationId),
        toStorableText(consumer),
        toStorableText(dedupId),
        causationId === undefined ? null : toStorableText(causationId),
        toStorableText(outcome),
        asciiJson(sent),
      ]);
      cleanup.wrote();
    },
    async read(correlationId) {
      const text = `select json_build_object(
          'head', (select ${TRACE_HEAD_SQL} from ${s}.saga_trace t where t.id = $1),
          'rows', coalesce((select json_agg(json_build_object('v', t.v, 'consumer', t.consumer, 'dedupId', t.dedup_id,
            'causationId', t.causation_id, 'outcome', t.outcome, 'sent', t.sent, 'atMs', t.at_ms))
            from ${s}.saga_trace_row t where t.trace = $1), '[]'))::text as answer`;
      const [resultRow] = await query('a trace', text, [traceDocumentId(correlationId)]);
      type TraceResult = Readonly<{ head: StoredTraceHead | null; rows: readonly StoredTraceRow[] }>;
      const { head, rows } = jsonOf<TraceResult>(resultRow, 'answer');
      return {
        head: head === null ? undefined : headOf(head),
        rows: sortByCommitTime(rows.map((row) => rowOf(row, correlationId))),
      };
    },
    async open(minAgeMs, limit, after) {
      const [beganAtMs, id] = cursorOf(after);
      const text = `select json_build_object('id', t.id, 'head', ${TRACE_HEAD_SQL})::text as answer from ${s}.saga_trace t
        where t.ending is null and t.began_ms is not null and t.began_ms <= ${nowSql} - $1::bigint
          and (t.began_ms, t.id) > ($2::bigint, $3) order by t.began_ms, t.id limit $4`;
      const rows = await query('open traces', text, [Math.ceil(minAgeMs), beganAtMs, id, limit]);
      const pageRows = rows.map((row) =>
        jsonOf<Readonly<{ id: string; head: StoredTraceHead }>>(row, 'answer'),
      );
      const items = pageRows.map(({ head }) => headOf(head));
      const lastRow = pageRows.at(-1);
      if (pageRows.length < limit || lastRow === undefined) return { items };
      return { items, next: `${lastRow.head.beganMs}/${lastRow.id}` };
    },
  };
}

function headOf({ v, correlationId, beganMs, endedMs, ending }: StoredTraceHead): TraceHead {
  if (v !== FORMAT_VERSION) throw unreadableTraceError(correlationId);
  return {
    correlationId,
    ...(beganMs !== null && { beganAtMs: beganMs }),
    ...(ending !== null && { end: ending }),
    ...(endedMs !== null && { endedAtMs: endedMs }),
  };
}

function rowOf({ v, causationId, ...rest }: StoredTraceRow, correlationId: string): TraceRow {
  if (v !== FORMAT_VERSION) throw unreadableTraceError(correlationId);
  return { correlationId, ...rest, ...(causationId !== null && { causationId }) };
}

const unreadableTraceError = (correlationId: string): TransientError =>
  new TransientError(
    'UNREADABLE_TRACE',
    `Cannot read the trace of ${correlationId}: it is not in format version ${FORMAT_VERSION}.`,
  );
