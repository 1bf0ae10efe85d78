/** The outbox for operator tools. Unlike `postgresOutbox`, it never deletes expired rows: it does not know the retention. */
import { consoleLog } from '../../core/log.ts';
import { systemClock } from '../../core/clock.ts';
import { DEFAULT_SHARDS } from '../../core/shards.ts';
import { jsonOf, type PostgresPool } from '../../postgres/connection.ts';
import { quote } from '../../postgres/names.ts';
import { openSchema } from '../../postgres/schema.ts';
import type { RelayStore, RetryingRow, RetryingStream } from '../outbox-store.ts';
import { postgresRelay } from './relay.ts';
import { OUTBOX_TABLES, OUTBOX_VERSION } from './tables.ts';

const CALL_TIMEOUT_MS = 5_000;

type Counter = Readonly<{ epoch: string; next: number }>;

type OutboxAdmin = RelayStore &
  Required<Pick<RelayStore, 'listRetrying' | 'listRetryingRows'>> &
  Readonly<{ readCounter(key: string): Promise<Counter | undefined> }>;

export function postgresOutboxAdmin(pool: PostgresPool, schema: string): OutboxAdmin {
  const schemaSpec = {
    schema,
    table: OUTBOX_TABLES.table,
    oldest: 1,
    current: OUTBOX_VERSION,
    dataTables: Object.keys(OUTBOX_TABLES.privileges.tables),
    log: consoleLog(),
  };
  const quotedSchema = quote(schema);
  const tables = openSchema(pool, systemClock(), CALL_TIMEOUT_MS, schemaSpec);
  return {
    ...postgresRelay(quotedSchema, tables, DEFAULT_SHARDS),
    async readCounter(key) {
      const text = `select json_build_object('epoch', epoch, 'next', next)::text as answer
        from ${quotedSchema}.outbox_counter where key = $1`;
      const [row] = await tables.query('counter', text, [key]);
      return row && jsonOf<Counter>(row, 'answer');
    },
    async listRetrying(limit) {
      // `attempts` has no index, so the search starts from the indexes of pending rows and parked streams.
      const text = `select json_build_object('key', t.key, 'epoch', t.epoch, 'number', r.number,
          'attempts', t.attempts, 'topic', r.topic)::text as answer
        from (select key, epoch from ${quotedSchema}.outbox_row where due_ms is not null
          union select key, epoch from ${quotedSchema}.outbox_stream where watch_due_ms is not null) pending
        join ${quotedSchema}.outbox_stream t using (key, epoch)
        cross join lateral (select number, topic from ${quotedSchema}.outbox_row
          where key = t.key and epoch = t.epoch and number > t.sent order by number limit 1) r
        where t.attempts > 0 and t.blocked is null order by t.attempts desc, t.key limit $1`;
      const rows = await tables.query('streams', text, [limit]);
      return rows.map((row) => jsonOf<RetryingStream>(row, 'answer'));
    },
    async listRetryingRows(limit) {
      const text = `select json_build_object('id', id, 'attempts', attempts, 'topic', topic)::text as answer
        from ${quotedSchema}.outbox_row where due_ms is not null and attempts > 0 order by attempts desc, id limit $1`;
      const rows = await tables.query('rows', text, [limit]);
      return rows.map((row) => jsonOf<RetryingRow>(row, 'answer'));
    },
  };
}
