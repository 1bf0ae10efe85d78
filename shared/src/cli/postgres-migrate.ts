/** Runs or prints the migrations of the Postgres schemas. */
import { CLAIM_TABLES } from '../dedup/postgres/tables.ts';
import { INBOX_TABLES } from '../dedup/postgres-inbox/tables.ts';
import { jobsMigrationPlan } from '../jobs/postgres/migrations.ts';
import { OUTBOX_MIGRATION_NOTICE, OUTBOX_TABLES } from '../outbox/postgres/tables.ts';
import { migrationScript } from '../postgres/migration-script.ts';
import { type MigrationPlan, migrateStore, storeMigrationPlan } from '../postgres/migrations.ts';
import { SAGA_TABLES } from '../sagas/postgres/tables.ts';
import { closeAfter } from './close-after.ts';
import type { DatabaseLocation } from './database-options.ts';
import { openDatabase } from './postgres-jobs.ts';
import type { AdditionalStoreName, Grants } from './run-jobs.ts';
import type { CommandOutput } from './usage.ts';

const TABLES_BY_STORE = {
  claims: CLAIM_TABLES,
  inbox: INBOX_TABLES,
  outbox: OUTBOX_TABLES,
  sagas: SAGA_TABLES,
};

export type StoreName = keyof typeof TABLES_BY_STORE;

type MigrateRequest = DatabaseLocation &
  Readonly<{ store: StoreName; grants: readonly string[]; print?: boolean }>;

function printPlans(plans: readonly MigrationPlan[]): CommandOutput {
  const hasOutbox = plans.some(({ table }) => table === OUTBOX_TABLES.table);
  const sql = migrationScript(plans) + (hasOutbox ? `\n-- ${OUTBOX_MIGRATION_NOTICE}` : '');
  return { object: { sql }, lines: sql.split('\n') };
}

/** Rejects with ConfigError `CLIENT_MISSING` if it has to connect and `pg` is not installed. */
export async function runMigrate(request: MigrateRequest): Promise<CommandOutput> {
  const { store, schema, grants } = request;
  if (request.print) return printPlans([storeMigrationPlan(TABLES_BY_STORE[store], schema, grants)]);
  const { pool, close } = await openDatabase(request, 2);
  const migrate = async (): Promise<CommandOutput> => {
    await migrateStore(pool, { schema, grants }, TABLES_BY_STORE[store]);
    return {
      object: { migrated: true },
      lines: [`Schema "${schema}" is up to date.`, ...(store === 'outbox' ? [OUTBOX_MIGRATION_NOTICE] : [])],
    };
  };
  return closeAfter(migrate(), close);
}

export const printJobsMigration = (
  schema: string,
  grants: Grants,
  additionalStores: readonly AdditionalStoreName[],
): CommandOutput =>
  printPlans([
    jobsMigrationPlan(schema, grants),
    ...additionalStores.map((store) =>
      storeMigrationPlan(TABLES_BY_STORE[store], store, Object.keys(grants)),
    ),
  ]);
