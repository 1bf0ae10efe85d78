/** The outbox for operator tools. Unlike `postgresOutbox`, it never deletes expired rows: it does not know the retention. */
import { systemClock } from '../../core/clock.ts';
import { SHARDS } from '../../core/shards.ts';
import type { PostgresPool } from '../../postgres/connection.ts';
import { quote } from '../../postgres/names.ts';
import { openSchema } from '../../postgres/schema.ts';
import type { RelayStore } from '../outbox-store.ts';
import { postgresRelay } from './relay.ts';
import { OUTBOX_TABLES, OUTBOX_VERSION } from './tables.ts';

const CALL_TIMEOUT_MS = 5_000;

export function postgresOutboxAdmin(pool: PostgresPool, schema: string): RelayStore {
  const spec = { schema, table: OUTBOX_TABLES.table, oldest: 1, current: OUTBOX_VERSION };
  return postgresRelay(quote(schema), openSchema(pool, systemClock(), CALL_TIMEOUT_MS, spec), SHARDS);
}
