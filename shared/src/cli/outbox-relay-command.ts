/** The `outbox relay` command. */
import { flag, required } from '../core/parameters.ts';
import { emulators, project } from '../environment/index.ts';
import { command } from './command.ts';
import { checkPostgresUrl, readDatabase, schemaParameter } from './database-options.ts';
import * as p from './parameters.ts';
import type { RelayRequest } from './run-relay.ts';

export const OUTBOX_RELAY_COMMAND = command({
  name: 'outbox relay',
  summary: 'Publish the rows of the Postgres outbox until SIGTERM or Ctrl-C.',
  example: '--url postgresql://relay@localhost/shop --project shop --port 8080 --tail',
  parameters: {
    url: {
      ...p.customParameter('postgresql://user@host:5432/database', checkPostgresUrl, 'URL'),
      variable: 'DATABASE_URL',
    },
    schema: schemaParameter('the Postgres schema', 'outbox'),
    project: required(p.string('the project of topics that are named by ID', 'GOOGLE_CLOUD_PROJECT')),
    interval: p.duration('the polling interval (default: 5s)'),
    tail: flag('also tail the Postgres log, to publish right after each commit'),
    directUrl: p.customParameter(
      'a URL that bypasses any pooler, for --tail (default: --url)',
      checkPostgresUrl,
      'URL',
    ),
    port: { ...p.integer('serve /health and /ready on this port', 0, 65_535), variable: 'PORT' },
    host: p.string('the address to listen on (default: all)'),
    metrics: flag('also serve /metrics for Prometheus'),
    retention: p.duration("how long published rows are kept; use the writers' value (default: 8d)"),
    shards: p.integer("the writers' number of shards (default: 16)", 1, 256),
  },
  read({ url, schema, project: projectId, ...options }, environment): RelayRequest {
    if (options.directUrl !== undefined && !options.tail) throw new Error('--direct-url needs --tail.');
    if (options.port === undefined && (options.metrics || options.host !== undefined))
      throw new Error(`${options.metrics ? '--metrics' : '--host'} needs --port.`);
    return {
      ...options,
      database: readDatabase({ url, schema }, environment),
      projectId: project({ GOOGLE_CLOUD_PROJECT: projectId }),
      emulatorHost: emulators(environment).pubsub,
    };
  },
  run: async (request) => (await import('./run-relay.ts')).runRelay(request),
});
