/**
 * Stores choreography traces in Postgres: one row per business action and one per handled message. They are written in
 * the message's transaction.
 */
import { TransientError } from '../../core/errors.ts';
import { jsonOf, type PostgresPool } from '../../postgres/connection.ts';
import { lockedIn, sendIn } from '../../postgres/statements.ts';
import { asciiJson, storableText } from '../../postgres/text.ts';
import type { PostgresTransaction } from '../../postgres/transaction.ts';
import { type PostgresSagasOptions, sagaCalls } from './calls.ts';
import {
  correlationName,
  inOrder,
  rowName,
  TRACE_RETENTION_MS,
  type TraceEnd,
  type TraceHead,
  type TraceRow,
  type TraceStore,
} from '../saga-traces.ts';

const VERSION = 1;

/** Rows are found by a hash, so the IDs in their columns can be escaped. */
const storable = (text: string): string => storableText(text, 'UTF8');

type StoredHead = Readonly<{
  v: number;
  correlationId: string;
  beganMs: number | null;
  endedMs: number | null;
  ending: TraceEnd | null;
}>;
type StoredRow = Omit<TraceRow, 'correlationId' | 'causationId' | 'atMs'> &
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
  const { schema, s, query, cleanup } = sagaCalls(pool, options);
  // Postgres evaluates a subquery once, so the value can bound an index scan.
  const now = `(select ${s}.saga_now_ms())`;
  const expires = `${now} + ${TRACE_RETENTION_MS}`;
  const HEAD = `json_build_object('v', t.v, 'correlationId', t.correlation_id, 'beganMs', t.began_ms,
    'endedMs', t.ended_ms, 'ending', t.ending)`;

  return {
    async isKnownIn(tx, correlationId) {
      const text = `select ${HEAD}::text as answer from ${s}.saga_trace t where t.id = $1`;
      const id = correlationName(correlationId);
      return (await lockedIn<StoredHead>(tx, { what: 'a trace', text, id, scope: schema })) !== undefined;
    },
    beginIn(tx, correlationId) {
      const text = `insert into ${s}.saga_trace as t (id, v, correlation_id, began_ms, expires_ms)
        values ($1, ${VERSION}, $2, ${now}, ${expires})
        on conflict (id) do update set began_ms = excluded.began_ms, expires_ms = excluded.expires_ms`;
      sendIn(tx, text, [correlationName(correlationId), storable(correlationId)]);
    },
    endIn(tx, correlationId, end) {
      const text = `insert into ${s}.saga_trace as t (id, v, correlation_id, ended_ms, ending, expires_ms)
        values ($1, ${VERSION}, $2, ${now}, $3, ${expires})
        on conflict (id) do update set ended_ms = excluded.ended_ms, ending = excluded.ending,
          expires_ms = excluded.expires_ms`;
      sendIn(tx, text, [correlationName(correlationId), storable(correlationId), end]);
    },
    writeIn(tx, row) {
      const { correlationId, consumer, dedupId, causationId, outcome, sent } = row;
      const text = `insert into ${s}.saga_trace_row as t (id, v, trace, consumer, dedup_id, causation_id, outcome, sent,
          at_ms, expires_ms)
        values ($1, ${VERSION}, $2, $3, $4, $5, $6, $7::json, ${now}, ${expires})
        on conflict (id) do update set v = excluded.v, causation_id = excluded.causation_id, outcome = excluded.outcome,
          sent = excluded.sent, at_ms = excluded.at_ms, expires_ms = excluded.expires_ms`;
      sendIn(tx, text, [
        rowName(row),
        correlationName(correlationId),
        storable(consumer),
        storable(dedupId),
        causationId === undefined ? null : storable(causationId),
        storable(outcome),
        asciiJson(sent),
      ]);
      cleanup.wrote();
    },
    async read(correlationId) {
      const text = `select json_build_object(
          'head', (select ${HEAD} from ${s}.saga_trace t where t.id = $1),
          'rows', coalesce((select json_agg(json_build_object('v', t.v, 'consumer', t.consumer, 'dedupId', t.dedup_id,
            'causationId', t.causation_id, 'outcome', t.outcome, 'sent', t.sent, 'atMs', t.at_ms))
            from ${s}.saga_trace_row t where t.trace = $1), '[]'))::text as answer`;
      const [found] = await query('a trace', text, [correlationName(correlationId)]);
      type Found = Readonly<{ head: StoredHead | null; rows: readonly StoredRow[] }>;
      const { head, rows } = jsonOf<Found>(found, 'answer');
      return {
        head: head === null ? undefined : headOf(head),
        rows: inOrder(rows.map((row) => rowOf(row, correlationId))),
      };
    },
    async open(olderMs, limit, after) {
      const [began, id] = cursorOf(after);
      const text = `select json_build_object('id', t.id, 'head', ${HEAD})::text as answer from ${s}.saga_trace t
        where t.ending is null and t.began_ms is not null and t.began_ms <= ${now} - $1::bigint
          and (t.began_ms, t.id) > ($2::bigint, $3) order by t.began_ms, t.id limit $4`;
      const rows = await query('open traces', text, [Math.ceil(olderMs), began, id, limit]);
      const found = rows.map((row) => jsonOf<Readonly<{ id: string; head: StoredHead }>>(row, 'answer'));
      const items = found.map(({ head }) => headOf(head));
      const last = found.at(-1);
      if (found.length < limit || last === undefined) return { items };
      return { items, next: `${last.head.beganMs}/${last.id}` };
    },
  };
}

/** Parses a page token. */
function cursorOf(after: string | undefined): readonly [began: number, id: string] {
  const at = after?.indexOf('/') ?? -1;
  return after === undefined || at < 0 ? [-1, ''] : [Number(after.slice(0, at)), after.slice(at + 1)];
}

function headOf({ v, correlationId, beganMs, endedMs, ending }: StoredHead): TraceHead {
  if (v !== VERSION) throw unreadable(correlationId);
  return {
    correlationId,
    ...(beganMs !== null && { beganAtMs: beganMs }),
    ...(ending !== null && { end: ending }),
    ...(endedMs !== null && { endedAtMs: endedMs }),
  };
}

function rowOf({ v, causationId, ...rest }: StoredRow, correlationId: string): TraceRow {
  if (v !== VERSION) throw unreadable(correlationId);
  return { correlationId, ...rest, ...(causationId !== null && { causationId }) };
}

const unreadable = (correlationId: string): TransientError =>
  new TransientError(
    'UNREADABLE_TRACE',
    `Cannot read the trace of ${correlationId}: it is not in format version ${VERSION}.`,
  );
