/**
 * The table of claims in Postgres. Version 1.
 *
 * State: 0 free, 1 claimed, 2 done. `counts_until` is the end of a lease or of a retention; `kept_until` is never before it,
 * and a day behind the retention. A row that was released or whose lease has ended is kept as long, so that the next claim on
 * its key has a greater token whatever the server's clock says by then.
 *
 * A renewal, a completion and a release change no indexed column: the new version of the row stays on its page (HOT,
 * https://www.postgresql.org/docs/current/storage-hot.html), and no index grows by it. The room for it is what `fillfactor`
 * leaves.
 */
import { READ_WRITE, type StoreTables } from '../../postgres/migrations.ts';
import { quote } from '../../postgres/names.ts';
import { claimFunctions } from './rows.ts';
import { ROW_VERSION } from '../row-claims.ts';

export const CLAIMS_VERSION = 1;

function claimTables(name: string): readonly string[] {
  const s = quote(name);
  return [
    `create table ${s}.claim (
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
    `create index claim_kept on ${s}.claim (kept_until)`,
    ...claimFunctions(s),
  ];
}

export const CLAIM_TABLES: StoreTables = {
  defaultSchema: 'claims',
  table: 'claim_version',
  migrations: (schema) => [{ version: CLAIMS_VERSION, statements: claimTables(schema) }],
  privileges: { tables: { claim: READ_WRITE }, functions: ['take_claim', 'finish_claim'] },
};
