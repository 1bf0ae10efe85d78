/** Runs `claims tidy`. */
import { postgresClaims } from '../dedup/postgres/index.ts';
import { closeAfter } from './close-after.ts';
import type { DatabaseLocation } from './database-options.ts';
import { openDatabase } from './postgres-jobs.ts';
import type { CommandOutput } from './usage.ts';

/** Rejects with ConfigError `CLIENT_MISSING` if `pg` is not installed. */
export async function tidyClaims(database: DatabaseLocation): Promise<CommandOutput> {
  const { pool, close } = await openDatabase(database, 2);
  const deleteExpiredClaims = async (): Promise<CommandOutput> => {
    const deletedCount = await postgresClaims(pool, { schema: database.schema }).deleteExpired();
    return { object: { deleted: deletedCount }, lines: [`deleted rows: ${deletedCount}`] };
  };
  return closeAfter(deleteExpiredClaims(), close);
}
