/**
 * The claims table in Postgres, version 1.
 *
 * `state` is 0 for free, 1 for claimed and 2 for done. `counts_until` is when the lease or retention expires.
 * `kept_until` is when the row may be deleted, about a day after the retention. Released and expired rows are kept
 * too, so that the next token is higher whatever the server's clock shows.
 *
 * Renewals, completions and releases normally change no indexed column, so Postgres can update the row on its page
 * (https://www.postgresql.org/docs/current/storage-hot.html). `fillfactor` leaves room for that.
 *
 * Only the deletion time is indexed, because an index on the lease's expiry would bloat. The store deletes expired
 * rows during claims, because not every installation has a scheduler.
 */
import { READ_WRITE, type StoreTables } from '../../postgres/migrations.ts';
import { quote } from '../../postgres/names.ts';
import { claimFunctions } from './rows.ts';
import { ROW_VERSION } from '../row-claims.ts';

export const CLAIMS_VERSION = 1;

function claimTables(name: string): readonly string[] {
  const quotedSchema = quote(name);
  return [
    `create table ${quotedSchema}.claim (
      key text collate "C" primary key,
      token bigint not null,
      counts_until timestamptz not null check (isfinite(counts_until)),
      kept_until timestamptz not null,
      v smallint not null default ${ROW_VERSION},
      state smallint not null check (state between 0 and 2),
      owner text not null,
      fingerprint text not null,
      message_id text not null
    ) with (fillfactor = 90, autovacuum_vacuum_scale_factor = 0.01, autovacuum_vacuum_threshold = 1000,
      autovacuum_vacuum_cost_delay = 0)`,
    `create index claim_kept on ${quotedSchema}.claim (kept_until)`,
    ...claimFunctions(quotedSchema),
  ];
}

export const CLAIM_TABLES: StoreTables = {
  defaultSchema: 'claims',
  table: 'claim_version',
  migrations: (schema) => [{ version: CLAIMS_VERSION, statements: claimTables(schema) }],
  privileges: { tables: { claim: READ_WRITE }, functions: ['take_claim', 'finish_claim'] },
};
