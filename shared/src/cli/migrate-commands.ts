/** The `migrate` commands of the stores that have one Postgres schema and plain grants. */
import { flag } from '../desk/core/parameters.ts';
import { type Command, command } from './command.ts';
import { checkPostgresUrl, parseIdentifier, readDatabase, schemaName } from './database-options.ts';
import * as p from './parameters.ts';
import type { StoreName } from './postgres-migrate.ts';

export const PRINT_SQL = flag('print the SQL for your own migration tool, without connecting');

export const postgresParameters = (store: StoreName) => ({
  url: {
    ...p.custom('postgresql://user@host:5432/database', checkPostgresUrl, 'URL'),
    variable: 'DATABASE_URL',
  },
  schema: schemaName('the Postgres schema', store),
  json: p.JSON_OUTPUT,
});

export const migrateCommand = (store: StoreName): Command =>
  command({
    name: `${store} migrate`,
    summary: 'Create the Postgres tables, or migrate them to this version.',
    example: '--url postgresql://admin@localhost/shop --grant worker',
    isLenient: true,
    parameters: {
      grant: p.repeated(p.custom('let this account use the tables', parseIdentifier, 'ACCOUNT')),
      print: PRINT_SQL,
      ...postgresParameters(store),
    },
    read: (input, environment) => ({
      ...(input.print ? { schema: input.schema, print: true } : readDatabase(input, environment)),
      store,
      grants: input.grant,
    }),
    run: async (line) => (await import('./postgres-migrate.ts')).runMigrate(line),
  });
