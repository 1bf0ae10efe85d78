/** Runs a `claims` command in Postgres. */
import { migrateClaims, postgresClaims } from '../dedup/postgres/index.ts';
import { closeAfter } from './closing.ts';
import type { Database } from './database-options.ts';
import { openDatabase } from './postgres-jobs.ts';
import type { Printed } from './usage.ts';

export type ClaimsCommand = Readonly<{ kind: 'tidy' } | { kind: 'migrate'; grants: readonly string[] }>;

/** Rejects with ConfigError `CLIENT_MISSING` if `pg` is not installed. */
export async function runClaims(line: Database & Readonly<{ command: ClaimsCommand }>): Promise<Printed> {
  const { schema, command } = line;
  const { pool, close } = await openDatabase(line, 2);
  const work = async (): Promise<Printed> => {
    if (command.kind === 'migrate') {
      await migrateClaims(pool, { schema, grants: command.grants });
      return { object: { migrated: true }, lines: ['the table is that of this version'] };
    }
    const deleted = await postgresClaims(pool, { schema }).tidy();
    return { object: { deleted }, lines: [`deleted rows: ${deleted}`] };
  };
  return closeAfter(work(), close);
}
