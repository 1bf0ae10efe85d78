/**
 * Stores jobs in a MongoDB replica set, next to the caller's own collections.
 *
 * The store reads a job and the primary's clock, applies the rules in `decide.ts`, and writes the job if it is
 * unchanged. An exchange makes one such write per job, so a failed exchange may be partly applied. The worker recovers
 * as it does after any unknown outcome.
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
  /** The collection for jobs (default `jobs`). Six auxiliary collections use it as their name prefix. */
  collection?: string;
  /**
   * Writes a handler's messages to your own outbox, in the session that completes the job. Without it, a job that
   * publishes is retried with `OUTBOX_MISSING`.
   */
  outbox?: JobOutboxOf<ClientSession>;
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

const COLLECTION = 'jobs';
/** The timeout for a migration. */
const MIGRATION_LIMIT_MS = 600_000;
const LISTEN_PAUSES: Growth = { minMs: 200, maxMs: 30_000 };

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
 * Creates a job store in MongoDB. Its transactions are sessions of `db`'s client, which you remain responsible for
 * closing. Throws ConfigError for an invalid option. Calls reject with `STORE_NOT_MIGRATED` until you run
 * `migrateMongodbJobs`.
 *
 * `enqueue` rejects with the driver's own errors, so that `withTransaction` can retry.
 *
 * The driver cannot interrupt a commit, an abort or a handshake, so only your client's settings close those
 * connections. Set `socketTimeoutMS` above your slowest request. Lower `connectTimeoutMS` and `heartbeatFrequencyMS` to
 * reconnect sooner after an outage, and set `maxIdleTimeMS` to let the pool shrink.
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
    outbox: port(['add'], 'your own outbox, with the method add(session, job, messages)'),
    callTimeout: durationFrom('1ms'),
    rescueAfterStart: duration,
    clock: aClock,
    log: aLog,
  });
  const { collection = COLLECTION, callTimeout = '5s', rescueAfterStart = '60s', outbox } = options;
  const { clock = systemClock(), log = consoleLog() } = options;
  const limitMs = Math.ceil(toMilliseconds(callTimeout));
  const own = databaseOf(db, collection, clock, limitMs);

  /** Checks the migration, because the collection would accept duplicate keys without its unique index. */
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
        throw refusedAs(
          'tx',
          'not in a transaction',
          'a session inside withTransaction. To enqueue without a transaction, use submit',
        );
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
          log.warn('The wake-up listener failed. Workers poll for jobs until it reconnects.', {
            event: 'job_listener_broken',
            error: textOf(error),
          });
        }
        await sleep(clock, pauseAfter((failures += 1), LISTEN_PAUSES) * (0.5 + Math.random()), signal);
      }
    },
  };
}

const aDatabase = port(['collection', 'command'], "a MongoDB database, for example client.db('shop')");

const aCollection: Check = (path, value) => {
  if (typeof value !== 'string' || !/^[A-Za-z_][\w-]{0,62}$/.test(value))
    throw refused(path, value, 'a letter or "_", followed by up to 62 letters, digits, "_" or "-"');
};
