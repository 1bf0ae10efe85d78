/**
 * `jobs work`: a worker of the handlers that a module exports, until SIGTERM or Ctrl-C. What it holds then has the time of
 * `closeTimeout`; a second signal ends that. Killed, it leaves its jobs to other workers, after their leases.
 */
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { refusedAs, textOf } from '../core/errors.ts';
import type { JobOutboxOf, JobStore } from '../jobs/job-store.ts';
import { mongodbJobs } from '../jobs/mongodb/index.ts';
import { postgresJobs } from '../jobs/postgres/index.ts';
import { worker } from '../jobs/worker.ts';
import type { RoleOptions, WorkerOptions } from '../jobs/worker-options.ts';
import { type Database, isMongodb } from './database-options.ts';
import { openMongodb } from './mongodb-jobs.ts';
import { openDatabase } from './postgres-jobs.ts';
import type { JobsCommand } from './run-jobs.ts';
import type { Printed } from './usage.ts';

/** What the module exports: the two arguments of `worker`, and for handlers that publish an outbox. */
type WorkModule = Readonly<{
  /** Or a function of the database that returns them: a session of MongoDB works only with the client that made it. */
  roles?: Roles | ((database: unknown) => Roles | Promise<Roles>);
  options?: WorkerOptions;
  /** Gets the pool of Postgres, or the database of MongoDB. */
  outbox?: (database: unknown) => JobOutboxOf<unknown>;
}>;

type Work = Extract<JobsCommand, Readonly<{ kind: 'work' }>>;

const ACCEPTED = 'a file that exports roles, as worker(store, roles) takes them';
/** Beside one for each handler: for the exchange, for the passes over due jobs, and for what a handler enqueues itself. */
const OTHER_CONNECTIONS = 3;

/** Resolves when all that it held has ended. Rejects with ConfigError, before a claim. */
export async function workJobs(line: Database, command: Work): Promise<Printed> {
  const { roles: exported, options = {}, outbox } = await moduleAt(command.module);
  const { concurrency = options.concurrency ?? 1, directUrl } = command;
  const work = async <Tx>(
    store: JobStore<Tx>,
    database: unknown,
    close: () => Promise<void>,
  ): Promise<Printed> => {
    // A database that is not there, or not migrated, is said at once and not in a log.
    await store.look();
    const roles = typeof exported === 'function' ? await exported(database) : exported;
    const running = worker(store, roles, { ...options, concurrency });
    const names = Object.keys(roles);
    process.stderr.write(`works ${names.join(', ')}, ${concurrency} at once; SIGTERM or Ctrl-C ends it\n`);
    await asked(() => running.stop());
    await close();
    return {
      object: { roles: names, stopped: true },
      lines: ['stopped: what it held has ended, or was given back'],
    };
  };
  if (isMongodb(line.url)) {
    const db = await openMongodb(line.url);
    const store = mongodbJobs(db, { collection: line.schema, ...(outbox && { outbox: outbox(db) }) });
    return work(store, db, () => db.client.close());
  }
  const { pool, listenAt, close } = await openDatabase(line, concurrency + OTHER_CONNECTIONS);
  const store = postgresJobs(pool, {
    schema: line.schema,
    ...(outbox && { outbox: outbox(pool) }),
    ...(directUrl !== undefined && { listen: () => listenAt(directUrl) }),
  });
  return work(store, pool, close);
}

/** The worker hears SIGTERM itself, a second one too: so does Ctrl-C come to it. */
function asked(stop: () => Promise<void>): Promise<void> {
  return new Promise((resolved) => {
    const again = (): void => void process.kill(process.pid, 'SIGTERM');
    process.on('SIGINT', again);
    process.on('SIGTERM', () => {
      void stop().then(() => {
        process.off('SIGINT', again);
        resolved();
      });
    });
  });
}

type Roles = Readonly<Record<string, RoleOptions<unknown>>>;

/** A relative path is one from the folder in which the command runs. */
async function moduleAt(module: string): Promise<WorkModule & Required<Pick<WorkModule, 'roles'>>> {
  let loaded: WorkModule;
  try {
    loaded = (await import(pathToFileURL(resolve(module)).href)) as WorkModule;
  } catch (error) {
    throw refusedAs(
      'MODULE',
      `${JSON.stringify(module)}, which cannot be loaded: ${textOf(error)}`,
      ACCEPTED,
    );
  }
  const { roles } = loaded;
  if (typeof roles !== 'function' && (typeof roles !== 'object' || roles === null))
    throw refusedAs('MODULE', `${JSON.stringify(module)}, which exports no roles`, ACCEPTED);
  return { ...loaded, roles };
}
