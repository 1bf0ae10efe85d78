/**
 * Opens the database at `DATABASE_URL`, which stores jobs, sagas or an outbox. The first call loads the client and
 * connects.
 */
import { loadOnce } from '../async/load-once.ts';
import { type Environment, optional } from '../environment/index.ts';
import { ConfigError, describedOptionError } from '../core/errors.ts';
import { checkIdentifier } from '../postgres/names.ts';
import { describePostgres } from '../postgres/url.ts';
import { notReadableError } from './core/deployment.ts';
import type { Description } from './core/description.ts';
import type { Desk, Stores } from './core/desk.ts';

const DATABASE_DRIVERS = {
  postgres: { name: 'pg', load: () => import('./postgres-database.ts') },
  mongodb: { name: 'mongodb', load: () => import('./mongodb-database.ts') },
} as const;

type Database = Pick<Desk, 'jobs' | 'postgres' | 'postgresOutbox'> &
  Readonly<{ sagasIn(schema: string): Stores['sagas']; close(): Promise<void> }>;

/** A declared Postgres is one database for claims, jobs and the outbox, so either variable locates all of them. */
export function withDeclaredPostgres({ stores }: Description, environment: Environment): Environment {
  if (stores?.postgres === undefined) return environment;
  const url = optional(environment, 'DATABASE_URL') ?? optional(environment, 'POSTGRES_URL');
  const outboxSchema = optional(environment, 'OUTBOX_SCHEMA') ?? 'outbox';
  return { ...environment, DATABASE_URL: url, POSTGRES_URL: url, OUTBOX_SCHEMA: outboxSchema };
}

export function lazyDatabase(environment: Environment): Database {
  const url = optional(environment, 'DATABASE_URL');
  const jobsSchema = optional(environment, 'JOBS_SCHEMA') ?? 'jobs';
  const outboxSchema = optional(environment, 'OUTBOX_SCHEMA');
  let closeConnection: (() => Promise<void>) | undefined;
  const openDatabase = loadOnce(async () => {
    if (url === undefined) throw describedOptionError('DATABASE_URL', 'not set', POSTGRES_URL_HELP);
    const kind = url.startsWith('mongodb') ? 'mongodb' : 'postgres';
    const { name, load } = DATABASE_DRIVERS[kind];
    const driverModule = await load().catch((cause: unknown) => {
      const text = `DATABASE_URL needs the package ${name}. Run "npm install ${name}", or build the deployment packages with --${kind}.`;
      throw new ConfigError('CLIENT_MISSING', text, { cause });
    });
    const connection = driverModule.open(url, jobsSchema);
    closeConnection = connection.close;
    return connection;
  });
  const openPostgres = async () => {
    const connection = await openDatabase();
    if ('sagasIn' in connection) return connection;
    throw describedOptionError('DATABASE_URL', 'a MongoDB URL', POSTGRES_URL_HELP);
  };
  if (outboxSchema !== undefined) checkIdentifier('OUTBOX_SCHEMA', outboxSchema);
  const outboxPorts = (schema: string): Pick<Desk, 'postgres' | 'postgresOutbox'> => {
    const openOutbox = loadOnce(async () => (await openPostgres()).outboxIn(schema));
    return {
      postgresOutbox: openOutbox,
      postgres: {
        location: describePostgres(url ?? '', schema),
        async readCounter(key) {
          if (url === undefined)
            throw notReadableError('Set DATABASE_URL so that Desk can read the counters.');
          return (await openOutbox()).readCounter(key);
        },
      },
    };
  };
  return {
    ...(outboxSchema !== undefined && outboxPorts(outboxSchema)),
    jobs: url === undefined || jobsSchema === 'none' ? undefined : openDatabase,
    sagasIn(schema) {
      const loadSagaStore = loadOnce(async () => (await openPostgres()).sagasIn(schema));
      return {
        read: async (ref) => (await loadSagaStore()).read(ref),
        list: async (query) => (await loadSagaStore()).list(query),
        shards: 1,
        due: async (...query) => (await loadSagaStore()).due(...query),
      };
    },
    close: async () => closeConnection?.(),
  };
}

const POSTGRES_URL_HELP = 'the URL of the Postgres database that stores these sagas or this outbox';
