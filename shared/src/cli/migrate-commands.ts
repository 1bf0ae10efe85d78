/** The `migrate` commands of the stores that have one Postgres schema and plain grants. */
import { flag } from '../desk/core/parameters.ts';
import { type Command, command } from './command.ts';
import { checkPostgresUrl, parseIdentifier, readDatabase, schemaParameter } from './database-options.ts';
import * as p from './parameters.ts';
import type { StoreName } from './postgres-migrate.ts';

export const PRINT_SQL_FLAG = flag('print the SQL for your own migration tool, without connecting');

export const postgresParameters = (store: StoreName) => ({
  url: {
    ...p.customParameter('postgresql://user@host:5432/database', checkPostgresUrl, 'URL'),
    variable: 'DATABASE_URL',
  },
  schema: schemaParameter('the Postgres schema', store),
  json: p.JSON_OUTPUT,
});

export const migrateCommand = (store: StoreName): Command =>
  command({
    name: `${store} migrate`,
    summary: 'Create the Postgres tables, or migrate them to this version.',
    example: '--url postgresql://admin@localhost/shop --grant worker',
    isLenient: true,
    parameters: {
      grant: p.repeatableParameter(
        p.customParameter('let this account use the tables', parseIdentifier, 'ACCOUNT'),
      ),
      print: PRINT_SQL_FLAG,
      ...postgresParameters(store),
    },
    read: (input, environment) => ({
      ...(input.print ? { schema: input.schema, print: true } : readDatabase(input, environment)),
      store,
      grants: input.grant,
    }),
    run: async (request) => (await import('./postgres-migrate.ts')).runMigrate(request),
  });
