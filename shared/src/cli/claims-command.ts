/** The `claims` commands, which maintain the deduplication table in Postgres. */
import { type Command, commandGroup } from './command.ts';
import { checkPostgresUrl, parseIdentifier, readDatabase, schemaName } from './database-options.ts';
import * as p from './parameters.ts';
import type { ClaimsCommand } from './postgres-claims.ts';

const command = commandGroup({
  isLenient: true,
  parameters: {
    url: {
      ...p.custom('postgresql://user@host:5432/database', checkPostgresUrl, 'URL'),
      variable: 'DATABASE_URL',
    },
    schema: schemaName('the Postgres schema', 'claims'),
    json: p.JSON_OUTPUT,
  },
  read: (input, operation: ClaimsCommand, environment) => ({
    ...readDatabase(input, environment),
    command: operation,
  }),
  run: async (line) => (await import('./postgres-claims.ts')).runClaims(line),
});

export const CLAIMS_COMMANDS: readonly Command[] = [
  command({
    name: 'claims migrate',
    summary: 'Create the table, or migrate it to this version.',
    example: '--url postgresql://admin@localhost/shop --grant worker',
    parameters: { grant: p.repeated(p.custom('let this account use the table', parseIdentifier, 'ACCOUNT')) },
    read: ({ grant }) => ({ kind: 'migrate', grants: grant }),
  }),
  command({
    name: 'claims tidy',
    summary: 'Delete all expired rows. Consumers also do this as they run.',
    example: '--url postgresql://admin@localhost/shop',
    parameters: {},
    read: () => ({ kind: 'tidy' }),
  }),
];
