/**
 * The claims that a command line names. `close` ends what was opened.
 */
import { migrateClaims, postgresClaims } from '../dedup/postgres/index.ts';
import type { ClaimsLine, ClaimsPorts } from './claims-command.ts';
import { openDatabase } from './postgres-jobs.ts';

/** Rejects with ConfigError `CLIENT_MISSING`. */
export async function openClaims(
  line: ClaimsLine,
): Promise<ClaimsPorts & Readonly<{ close(): Promise<void> }>> {
  const { schema } = line;
  const { pool, close } = await openDatabase(line, 2);
  const { tidy } = postgresClaims(pool, { schema });
  return { tidy, migrate: (grants) => migrateClaims(pool, { schema, grants }), close };
}
