/** Runs `claims tidy`. */
import { postgresClaims } from '../dedup/postgres/index.ts';
import { closeAfter } from './close-after.ts';
import type { Database } from './database-options.ts';
import { openDatabase } from './postgres-jobs.ts';
import type { CommandOutput } from './usage.ts';

/** Rejects with ConfigError `CLIENT_MISSING` if `pg` is not installed. */
export async function tidyClaims(database: Database): Promise<CommandOutput> {
  const { pool, close } = await openDatabase(database, 2);
  const tidy = async (): Promise<CommandOutput> => {
    const deleted = await postgresClaims(pool, { schema: database.schema }).deleteExpired();
    return { object: { deleted }, lines: [`deleted rows: ${deleted}`] };
  };
  return closeAfter(tidy(), close);
}
