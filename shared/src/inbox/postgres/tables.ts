/**
 * The Postgres table of the inbox. Times are epoch milliseconds on the server's clock. `state` is 0 for claimed and 1
 * for done.
 *
 * Only a claim writes the indexed column `expires_ms`. Renewals and completions are therefore heap-only updates, which
 * leave no dead index entries. `deleteExpired` also checks the lease or retention before it deletes a row.
 */
import { READ_WRITE, type StoreTables } from '../../postgres/migrations.ts';
import { quote } from '../../postgres/names.ts';

export const INBOX_VERSION = 1;

/** Added to `expires_ms`, because the retention counts from the completion and not from the claim. */
export const EXPIRY_MARGIN_MS = 3_600_000;

function inboxTables(name: string): readonly string[] {
  const quotedSchema = quote(name);
  return [
    // Revisions are also fencing tokens, so they start above the microsecond tokens of the other stores.
    `create sequence ${quotedSchema}.inbox_revision as bigint`,
    `select setval('${quotedSchema}.inbox_revision', floor(extract(epoch from clock_timestamp()) * 1000000)::bigint)`,
    `create table ${quotedSchema}.inbox_message (
      key text collate "C" primary key,
      v smallint not null default 1,
      state smallint not null check (state between 0 and 1),
      owner text not null,
      fingerprint text not null,
      message_id text not null,
      lease_ms bigint not null,
      retention_ms bigint not null,
      nonce integer not null default 0,
      since_ms bigint not null,
      expires_ms bigint not null,
      revision bigint not null default nextval('${quotedSchema}.inbox_revision')
    ) with (fillfactor = 70, autovacuum_vacuum_scale_factor = 0.01, autovacuum_vacuum_threshold = 1000,
      autovacuum_vacuum_cost_delay = 0)`,
    `create index inbox_expiry on ${quotedSchema}.inbox_message (expires_ms)`,
  ];
}

export const INBOX_TABLES: StoreTables = {
  defaultSchema: 'inbox',
  table: 'inbox_version',
  migrations: (schema) => [{ version: INBOX_VERSION, statements: inboxTables(schema) }],
  privileges: { tables: { inbox_message: READ_WRITE }, sequences: ['inbox_revision'] },
};
