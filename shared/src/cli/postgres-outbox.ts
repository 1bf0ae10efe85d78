/** Runs an `outbox` command in Postgres. Nothing here publishes. */
import { postgresOutboxAdmin } from '../outbox/postgres/admin.ts';
import { closeAfter } from './close-after.ts';
import type { DatabaseLocation } from './database-options.ts';
import { openDatabase } from './postgres-jobs.ts';
import { type OutboxCommand, runOutbox } from './run-outbox.ts';
import type { CommandOutput } from './usage.ts';

export async function runInPostgres(
  request: DatabaseLocation & Readonly<{ command: OutboxCommand }>,
): Promise<CommandOutput> {
  const { pool, close } = await openDatabase(request, 2);
  return closeAfter(runOutbox(postgresOutboxAdmin(pool, request.schema), request.command), close);
}
