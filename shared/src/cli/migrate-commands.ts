/** The `migrate` commands with plain grants: one for each store that has a Postgres schema, and one for all schemas. */
import { flag } from '../core/parameters.ts';
import { optional } from '../environment/index.ts';
import { type Command, command } from './command.ts';
import { checkPostgresUrl, parseIdentifier, readDatabase, schemaParameter } from './database-options.ts';
import * as p from './parameters.ts';
import type { StoreName } from './postgres-migrate.ts';

export const PRINT_SQL_FLAG = flag('print the SQL for your own migration tool, without connecting');

const URL_PARAMETER = {
  ...p.customParameter('postgresql://user@host:5432/database', checkPostgresUrl, 'URL'),
  variable: 'DATABASE_URL',
};
const GRANT_PARAMETER = p.repeatableParameter(
  p.customParameter('let this account use the tables', parseIdentifier, 'ACCOUNT'),
);

export const postgresParameters = (store: StoreName) => ({
  url: URL_PARAMETER,
  schema: schemaParameter('the Postgres schema', store),
  json: p.JSON_OUTPUT,
});

export const migrateCommand = (store: StoreName): Command =>
  command({
    name: `${store} migrate`,
    summary: 'Create the Postgres tables, or migrate them to this version.',
    example: '--url postgresql://admin@localhost/shop --grant worker',
    parameters: {
      grant: GRANT_PARAMETER,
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

export const MIGRATE_COMMAND: Command = command({
  name: 'migrate',
  summary: "Create or update all of the toolkit's Postgres tables.",
  example: '--url postgresql://admin@localhost/shop --grant worker',
  parameters: {
    grant: GRANT_PARAMETER,
    rolling: flag('skip an existing schema if its update would stop an older release'),
    print: PRINT_SQL_FLAG,
    url: URL_PARAMETER,
    json: p.JSON_OUTPUT,
  },
  read({ grant, rolling, print, url }, environment) {
    if (print && rolling)
      throw new Error('--rolling reads the database, so it cannot be combined with --print.');
    const schema = 'jobs';
    return {
      ...(print ? { schema } : readDatabase({ url, schema }, environment)),
      grants: grant,
      rolling,
      ...(optional(environment, 'CLOUD_RUN_JOB') !== undefined && { isCloudRunJob: true }),
      print,
    };
  },
  run: async (request) => (await import('./postgres-migrate.ts')).migrateAll(request),
});
