/**
 * Jobs in a replica set of MongoDB, in collections beside the caller's own data.
 *
 * The store reads a job and the primary's clock, decides by the rules of `decide.ts`, and writes the job if it is unchanged. An
 * exchange is one such write for each job: after a failure a part of it may be applied, and the worker finds out which as it does
 * after any unknown outcome.
 */
import type { ClientSession, Db } from 'mongodb';
import { type Growth, pauseAfter } from '../../async/backoff.ts';
import { loadOnce } from '../../async/load-once.ts';
import { unlessAborted } from '../../async/time-limit.ts';
import { type Clock, sleep, systemClock } from '../../core/clock.ts';
import { type Duration, toMilliseconds } from '../../core/duration.ts';
import { refused, refusedAs, textOf } from '../../core/errors.ts';
import { consoleLog, type Log } from '../../core/log.ts';
import {
  type Check,
  checkOptions,
  clock as aClock,
  duration,
  durationFrom,
  log as aLog,
  port,
} from '../../core/options.ts';
import { checkVersion } from '../../postgres/migrations.ts';
import { checkJobs } from '../job.ts';
import type { JobOutboxOf, JobStore } from '../job-store.ts';
import { databaseOf, translate, translating } from './database.ts';
import { DOCUMENTS_VERSION, JOB_INDEXES } from './documents.ts';
import { leasesOf } from './leases.ts';
import { operationsOf } from './operations.ts';
import { handlerTransaction, recurrencesOf, writeJobs } from './transactions.ts';
import { watchWakeUps } from './wake-ups.ts';

export type MongodbJobsOptions = Readonly<{
  /** The collection of the jobs (default `jobs`). The names of six small ones begin with it. */
  collection?: string;
  /**
   * For handlers that publish: writes their messages to an outbox of your own, in the session that completes the job. Default:
   * none, and such an outcome is refused (`OUTBOX_MISSING`).
   */
  outbox?: JobOutboxOf<ClientSession>;
  /** Bound on one call (default `5s`, at least `1ms`). */
  callTimeout?: Duration;
  /** For how long no lease is judged after a worker has first seen a new or restarted primary (default `60s`, from `0ms`). */
  rescueAfterStart?: Duration;
  /** Default: the machine's. */
  clock?: Clock;
  /** Default: warnings and errors as JSON lines on standard error. */
  log?: Log;
}>;

const COLLECTION = 'jobs';
/** Of a migration. */
const MIGRATION_LIMIT_MS = 600_000;
const LISTEN_PAUSES: Growth = { minMs: 200, maxMs: 30_000 };

/**
 * Makes the collections and their indexes. Any number of processes may call it at once. Rejects with ConfigError for an option
 * that is not valid and for a server that is in no replica set, and with STORE_UNAVAILABLE.
 *
 * @example
 * await migrateMongodbJobs(new MongoClient('mongodb://localhost/?replicaSet=rs0').db('shop'));
 */
export async function migrateMongodbJobs(
  db: Db,
  options: Pick<MongodbJobsOptions, 'collection'> = {},
): Promise<void> {
  aDatabase('db', db);
  checkOptions<typeof options>(options, { collection: aCollection });
  const own = databaseOf(db, options.collection ?? COLLECTION, systemClock(), MIGRATION_LIMIT_MS);
  const migrate = async (): Promise<void> => {
    await own.primary();
    await own.jobs.createIndexes([...JOB_INDEXES]);
    await own.leases.createIndexes([{ key: { untilMs: 1 } }]);
    await own.starts.createIndexes([{ key: { atMs: 1, role: 1, limitKey: 1 } }]);
    await own.numbers.updateOne({ _id: 'version' }, { $max: { n: DOCUMENTS_VERSION } }, { upsert: true });
  };
  await own.inTime('a migration', migrate).catch((error: unknown) => {
    throw translate('a migration', error);
  });
}

/**
 * A store for `jobs` and `worker`, whose transaction is a session of the database's client. The client stays the caller's. Throws
 * ConfigError for an option that is not valid; before the migration each call rejects with STORE_NOT_MIGRATED.
 *
 * `enqueue` rejects with the driver's own errors, by whose labels `withTransaction` knows when to run again.
 *
 * @example
 * const client = new MongoClient('mongodb://localhost/?replicaSet=rs0');
 * const scenes = jobs(mongodbJobs(client.db('shop')));
 * await client.withSession((session) =>
 *   session.withTransaction(() => scenes.enqueue(session, [{ role: 'ingest', kind: 'scene', payload: { scene: 42 } }])),
 * );
 */
export function mongodbJobs(db: Db, options: MongodbJobsOptions = {}): JobStore<ClientSession> {
  aDatabase('db', db);
  checkOptions<MongodbJobsOptions>(options, {
    collection: aCollection,
    outbox: port(['add'], 'an outbox of your own, with add(session, job, messages)'),
    callTimeout: durationFrom('1ms'),
    rescueAfterStart: duration,
    clock: aClock,
    log: aLog,
  });
  const { collection = COLLECTION, callTimeout = '5s', rescueAfterStart = '60s', outbox } = options;
  const { clock = systemClock(), log = consoleLog() } = options;
  const limitMs = Math.ceil(toMilliseconds(callTimeout));
  const own = databaseOf(db, collection, clock, limitMs);

  /** Without its unique index the collection would take a key twice. */
  const connect = async (): Promise<void> => {
    // A client whose first connection has failed stays closed until it is told to connect.
    await db.client.connect();
    // A standalone server may hold the collections too, restored from a dump.
    await own.primary();
    const found = (await own.numbers.findOne({ _id: 'version' }))?.n ?? 0;
    checkVersion(`collection ${collection}`, found, DOCUMENTS_VERSION);
  };
  const ready = loadOnce(() => own.inTime('a connection', connect));

  return {
    ...translating<Omit<JobStore<ClientSession>, 'write' | 'listen' | 'reserve'>>(own, ready, {
      ...leasesOf(own, toMilliseconds(rescueAfterStart)),
      ...operationsOf(own),
      ...recurrencesOf(own),
      begin: (held) => handlerTransaction(own, held, outbox),
      async submit(jobs) {
        const checked = checkJobs(jobs);
        return own.retried(() => own.transact((session) => writeJobs(own, session, checked)));
      },
      async wake(role) {
        await own.wakeUps.updateOne({ _id: role }, { $inc: { n: 1 } }, { upsert: true });
      },
    }),
    async write(session, jobs) {
      const checked = checkJobs(jobs);
      if (typeof session?.inTransaction !== 'function' || !session.inTransaction())
        throw refusedAs('tx', 'in no transaction', 'a session within withTransaction; submit needs none');
      await ready();
      return writeJobs(own, session, checked);
    },
    async listen(woken, signal) {
      let failures = 0;
      const heard = (role?: string): void => {
        failures = 0;
        woken(role);
      };
      while (!signal.aborted) {
        try {
          await unlessAborted(signal, ready);
          await watchWakeUps(db, own.wakeUps.collectionName, heard, { clock, limitMs, signal });
        } catch (error) {
          if (signal.aborted) return;
          log.warn('wake-ups do not arrive; jobs are found by polling', {
            event: 'job_listener_broken',
            error: textOf(error),
          });
        }
        await sleep(clock, pauseAfter((failures += 1), LISTEN_PAUSES) * (0.5 + Math.random()), signal);
      }
    },
  };
}

const aDatabase = port(['collection', 'command'], "a database of mongodb, for example client.db('shop')");

const aCollection: Check = (path, value) => {
  if (typeof value !== 'string' || !/^[A-Za-z_][\w-]{0,62}$/.test(value))
    throw refused(path, value, 'a letter or "_", and up to 62 letters, digits, "_" or "-"');
};
