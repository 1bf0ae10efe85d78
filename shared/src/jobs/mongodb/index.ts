/**
 * Stores jobs in a MongoDB replica set, next to the caller's own collections.
 *
 * The store reads a job and the primary's clock, applies the rules in `decide.ts`, and writes the job if it is
 * unchanged. An exchange makes one such write per job, so a failed exchange may be partly applied. The worker recovers
 * as it does after any unknown outcome.
 */
import type { ClientSession, Db } from 'mongodb';
import { type BackoffRange, exponentialBackoffMs } from '../../async/backoff.ts';
import { loadOnce } from '../../async/load-once.ts';
import { unlessAborted } from '../../async/time-limit.ts';
import { type Clock, sleep, systemClock } from '../../core/clock.ts';
import { type Duration, toMilliseconds } from '../../core/duration.ts';
import { optionError, describedOptionError, textOf } from '../../core/errors.ts';
import { consoleLog, type Log } from '../../core/log.ts';
import {
  type Check,
  checkOptions,
  clock as checkClock,
  duration,
  durationFrom,
  log as checkLog,
  port,
} from '../../core/options.ts';
import { checkVersion } from '../../postgres/migrations.ts';
import { checkJobs } from '../job.ts';
import type { JobOutboxWriter, JobStore } from '../job-store.ts';
import {
  createJobDatabase,
  isContention,
  isTransient,
  translateError,
  withErrorTranslation,
} from './database.ts';
import { DOCUMENT_FORMAT_VERSION, JOB_INDEXES } from './documents.ts';
import { createLeaseOperations } from './leases.ts';
import { createOperations } from './operations.ts';
import { handlerTransaction, createRecurrenceOperations, writeJobs } from './transactions.ts';
import { watchWakeUps } from './wake-ups.ts';

export type MongodbJobsOptions = Readonly<{
  /** The collection for jobs (default `jobs`). Six auxiliary collections use it as their name prefix. */
  collection?: string;
  /**
   * Writes a handler's messages to your own outbox, in the session that completes the job. Without it, a job that
   * publishes is retried with `OUTBOX_MISSING`.
   */
  outbox?: JobOutboxWriter<ClientSession>;
  /** The timeout for one store call, on the client and the server (default `5s`, at least `1ms`). */
  callTimeout?: Duration;
  /**
   * How long expired leases are left alone after a worker first sees a new or restarted primary (default `60s`, at
   * least `0ms`).
   */
  rescueAfterStart?: Duration;
  /** Default: the system clock. */
  clock?: Clock;
  /** Default: warnings and errors as JSON lines on standard error. */
  log?: Log;
}>;

const DEFAULT_COLLECTION = 'jobs';
/** The timeout for a migration. */
const MIGRATION_TIMEOUT_MS = 600_000;
const LISTENER_BACKOFF: BackoffRange = { minMs: 200, maxMs: 30_000 };

/**
 * Creates the collections and their indexes. Several processes can call it at once. Rejects with ConfigError for an
 * invalid option or a server outside a replica set, and with `STORE_UNAVAILABLE` if MongoDB is unreachable.
 *
 * @example
 * await migrateMongodbJobs(new MongoClient('mongodb://localhost/?replicaSet=rs0').db('shop'));
 */
export async function migrateMongodbJobs(
  db: Db,
  options: Pick<MongodbJobsOptions, 'collection'> = {},
): Promise<void> {
  checkDatabase('db', db);
  checkOptions<typeof options>(options, { collection: checkCollectionName });
  const database = createJobDatabase(
    db,
    options.collection ?? DEFAULT_COLLECTION,
    systemClock(),
    MIGRATION_TIMEOUT_MS,
  );
  const migrate = async (): Promise<void> => {
    await database.primary();
    await database.jobs.createIndexes([...JOB_INDEXES]);
    await database.leases.createIndexes([{ key: { untilMs: 1 } }]);
    await database.starts.createIndexes([{ key: { atMs: 1, role: 1, limitKey: 1 } }]);
    await database.numbers.updateOne(
      { _id: 'version' },
      { $max: { n: DOCUMENT_FORMAT_VERSION } },
      { upsert: true },
    );
  };
  await database.inTime('a migration', migrate).catch((error: unknown) => {
    throw translateError('a migration', error);
  });
}

/**
 * Creates a job store in MongoDB. Its transactions are sessions of `db`'s client, which you remain responsible for
 * closing. Throws ConfigError for an invalid option. Calls reject with `STORE_NOT_MIGRATED` until you run
 * `migrateMongodbJobs`.
 *
 * `enqueue` rejects with the driver's own error if `withTransaction` can retry it, and with `STORE_UNAVAILABLE` in an outage.
 *
 * The driver cannot interrupt a commit, an abort or a handshake, so only your client's settings close those
 * connections. Set `socketTimeoutMS` above your slowest request. Lower `connectTimeoutMS` and `heartbeatFrequencyMS` to
 * reconnect sooner after an outage, and set `maxIdleTimeMS` to let the pool shrink.
 *
 * If a process dies inside a transaction, the jobs that it wrote stay locked until MongoDB aborts the transaction,
 * which takes 60 to 90 seconds. If it was claiming for a role with `limits`, all claims of that role wait. A failover
 * rolls back writes that a majority did not have, so a job that appeared to have ended can run again.
 *
 * @example
 * const client = new MongoClient('mongodb://localhost/?replicaSet=rs0');
 * const scenes = jobs(mongodbJobs(client.db('shop')));
 * await client.withSession((session) =>
 *   session.withTransaction(() => scenes.enqueue(session, [{ role: 'ingest', kind: 'scene', payload: { scene: 42 } }])),
 * );
 */
export function mongodbJobs(db: Db, options: MongodbJobsOptions = {}): JobStore<ClientSession> {
  checkDatabase('db', db);
  checkOptions<MongodbJobsOptions>(options, {
    collection: checkCollectionName,
    outbox: port(['add'], 'your own outbox, with the method add(session, job, messages)'),
    callTimeout: durationFrom('1ms'),
    rescueAfterStart: duration,
    clock: checkClock,
    log: checkLog,
  });
  const { collection = DEFAULT_COLLECTION, callTimeout = '5s', rescueAfterStart = '60s', outbox } = options;
  const { clock = systemClock(), log = consoleLog() } = options;
  const limitMs = Math.ceil(toMilliseconds(callTimeout));
  const database = createJobDatabase(db, collection, clock, limitMs);

  /** Checks the migration, because the collection would accept duplicate keys without its unique index. */
  const connect = async (): Promise<void> => {
    // A client whose first connection has failed stays closed until it is told to connect.
    await db.client.connect();
    // A standalone server may hold the collections too, restored from a dump.
    await database.primary();
    const storedVersion = (await database.numbers.findOne({ _id: 'version' }))?.n ?? 0;
    checkVersion(`collection ${collection}`, storedVersion, DOCUMENT_FORMAT_VERSION);
  };
  const ensureConnected = loadOnce(() => database.inTime('a connection', connect));

  return {
    ...withErrorTranslation<Omit<JobStore<ClientSession>, 'write' | 'listen' | 'reserve'>>(
      database,
      ensureConnected,
      {
        ...createLeaseOperations(database, toMilliseconds(rescueAfterStart)),
        ...createOperations(database),
        ...createRecurrenceOperations(database),
        begin: (held) => handlerTransaction(database, held, outbox),
        async submit(jobs) {
          const checkedJobs = checkJobs(jobs);
          return database.retried(() =>
            database.transact((session) => writeJobs(database, session, checkedJobs)),
          );
        },
        async wake(role) {
          await database.wakeUps.updateOne({ _id: role }, { $inc: { n: 1 } }, { upsert: true });
        },
      },
    ),
    async write(session, jobs) {
      const checkedJobs = checkJobs(jobs);
      if (typeof session?.inTransaction !== 'function' || !session.inTransaction())
        throw describedOptionError(
          'tx',
          'not in a transaction',
          'a session inside withTransaction. To enqueue without a transaction, use submit',
        );
      try {
        await ensureConnected();
        return await writeJobs(database, session, checkedJobs);
      } catch (error) {
        throw isTransient(error) || isContention(error) ? error : translateError('an enqueue', error);
      }
    },
    async listen(onWake, signal) {
      let failureCount = 0;
      const handleWakeUp = (role?: string): void => {
        failureCount = 0;
        onWake(role);
      };
      while (!signal.aborted) {
        try {
          await unlessAborted(signal, ensureConnected);
          await watchWakeUps(db, database.wakeUps.collectionName, handleWakeUp, { clock, limitMs, signal });
        } catch (error) {
          if (signal.aborted) return;
          log.warn('The wake-up listener failed. Workers poll for jobs until it reconnects.', {
            event: 'job_listener_broken',
            error: textOf(error),
          });
        }
        await sleep(
          clock,
          exponentialBackoffMs((failureCount += 1), LISTENER_BACKOFF) * (0.5 + Math.random()),
          signal,
        );
      }
    },
  };
}

const checkDatabase = port(['collection', 'command'], "a MongoDB database, for example client.db('shop')");

const checkCollectionName: Check = (path, value) => {
  if (typeof value !== 'string' || !/^[A-Za-z_][\w-]{0,62}$/.test(value))
    throw optionError(path, value, 'a letter or "_", followed by up to 62 letters, digits, "_" or "-"');
};
