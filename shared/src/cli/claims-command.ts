/** The `claims` commands, which maintain the deduplication table in Postgres. */
import { type Command, command } from './command.ts';
import { readDatabase } from './database-options.ts';
import { migrateCommand, postgresParameters } from './migrate-commands.ts';

export const CLAIMS_COMMANDS: readonly Command[] = [
  migrateCommand('claims'),
  command({
    name: 'claims tidy',
    summary: 'Delete all expired rows. Consumers also do this as they run.',
    example: '--url postgresql://admin@localhost/shop',
    parameters: postgresParameters('claims'),
    read: readDatabase,
    run: async (request) => (await import('./postgres-claims.ts')).tidyClaims(request),
  }),
];
