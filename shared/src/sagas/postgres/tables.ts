/**
 * The Postgres tables for sagas, step records and traces. Times are milliseconds since the epoch, from `saga_now_ms()`.
 * Tests replace that function to move time.
 *
 * An instance is one JSON value. Queries use separate columns (see sort-keys.ts). If a step's `sentAtMs` is `commit`,
 * it was sent at `written_ms`. That is the time of the statement, because Postgres does not record commit times by
 * default.
 *
 * One value suits an instance, because it is always read and written whole. The column type is `json`, because `jsonb`
 * rejects `\u0000`.
 */
import { READ_WRITE, type StoreTables } from '../../postgres/migrations.ts';
import { quote } from '../../postgres/names.ts';

export const SAGAS_VERSION = 1;

const STORAGE_PARAMETERS = `with (fillfactor = 70, autovacuum_vacuum_scale_factor = 0.01, autovacuum_vacuum_threshold = 1000,
  autovacuum_vacuum_cost_delay = 0)`;

function sagaTableStatements(name: string): readonly string[] {
  const quotedSchema = quote(name);
  return [
    `create function ${quotedSchema}.saga_now_ms() returns bigint language sql volatile as $$
      select floor(extract(epoch from clock_timestamp()) * 1000)::bigint
    $$`,
    `create table ${quotedSchema}.saga (
      id text collate "C" primary key,
      v smallint not null default 1,
      consumer text not null,
      saga text not null,
      saga_id text not null,
      state text not null,
      version integer not null,
      started_ms bigint not null,
      instance json not null,
      written_ms bigint not null,
      wake text collate "C",
      by_state text collate "C" not null,
      expires_ms bigint
    ) ${STORAGE_PARAMETERS}`,
    `create index saga_wake on ${quotedSchema}.saga (wake) where wake is not null`,
    `create index saga_by_state on ${quotedSchema}.saga (by_state)`,
    `create index saga_expiry on ${quotedSchema}.saga (expires_ms) where expires_ms is not null`,
    `create table ${quotedSchema}.saga_step (
      id text collate "C" primary key,
      v smallint not null default 1,
      consumer text not null,
      saga text not null,
      saga_id text not null,
      step text not null,
      state text not null,
      reply text not null,
      code text,
      body text,
      written_ms bigint not null,
      expires_ms bigint not null
    ) ${STORAGE_PARAMETERS}`,
    `create index saga_step_expiry on ${quotedSchema}.saga_step (expires_ms)`,
    `create table ${quotedSchema}.saga_trace (
      id text collate "C" primary key,
      v smallint not null default 1,
      correlation_id text not null,
      began_ms bigint,
      ended_ms bigint,
      ending text check (ending in ('completed', 'compensated')),
      expires_ms bigint not null
    ) ${STORAGE_PARAMETERS}`,
    `create index saga_trace_open on ${quotedSchema}.saga_trace (began_ms, id) where ending is null and began_ms is not null`,
    `create index saga_trace_expiry on ${quotedSchema}.saga_trace (expires_ms)`,
    `create table ${quotedSchema}.saga_trace_row (
      id text collate "C" primary key,
      v smallint not null default 1,
      trace text collate "C" not null,
      consumer text not null,
      dedup_id text not null,
      causation_id text,
      outcome text not null,
      sent json not null,
      at_ms bigint not null,
      expires_ms bigint not null
    )`,
    `create index saga_trace_row_trace on ${quotedSchema}.saga_trace_row (trace)`,
    `create index saga_trace_row_expiry on ${quotedSchema}.saga_trace_row (expires_ms)`,
  ];
}

/** The tables whose rows expire. */
export const EXPIRING_TABLES = ['saga', 'saga_step', 'saga_trace', 'saga_trace_row'] as const;

export const SAGA_TABLES: StoreTables = {
  defaultSchema: 'sagas',
  table: 'saga_version',
  migrations: (schema) => [{ version: SAGAS_VERSION, statements: sagaTableStatements(schema) }],
  privileges: {
    tables: Object.fromEntries(EXPIRING_TABLES.map((table) => [table, READ_WRITE])),
    functions: ['saga_now_ms'],
  },
};
