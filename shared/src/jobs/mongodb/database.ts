/**
 * The job store's access to MongoDB. It reads from the primary and waits for a majority to journal each write, whatever
 * the client's settings are. A call that times out is abandoned and may still be applied. Each request also has its own
 * timeout (requests.ts).
 *
 * Only types are imported from the driver, so errors are recognized by their codes and labels.
 */
import type { ClientSession, Collection, Db, DbOptions, MongoError } from 'mongodb';
import { retryTransient } from '../../async/backoff.ts';
import { forEachWithConcurrency } from '../../async/pool.ts';
import { withTimeLimit } from '../../async/time-limit.ts';
import type { Clock } from '../../core/clock.ts';
import {
  ConfigError,
  PermanentError,
  describedOptionError,
  storeUnavailable,
  textOf,
  TransientError,
} from '../../core/errors.ts';
import { type Collections, collectionsOf, type JobDocument } from './documents.ts';
import {
  createRequests,
  withRequestTimeouts,
  type TimeLimitedCollection,
  MAX_PARALLEL_REQUESTS,
} from './requests.ts';

type TimeLimitedCollections = {
  readonly [Name in keyof Collections]: Collections[Name] extends Collection<infer Schema>
    ? TimeLimitedCollection<Schema>
    : never;
};

export type Deadline = Readonly<{
  isHalfOver(): boolean;
  /** Throws STORE_UNAVAILABLE once the call is abandoned. */
  throwIfOver(): void;
}>;

export type Database = TimeLimitedCollections &
  Readonly<{
    /** The primary's time in milliseconds since the epoch, and the ID of its election. */
    primary(): Promise<Readonly<{ nowMs: number; election: string }>>;
    /** Runs `work`, and rejects with `STORE_UNAVAILABLE` after the call timeout. */
    inTime<Result>(operation: string, work: () => Promise<Result>): Promise<Result>;
    /** Returns the deadline for a call that starts now. */
    deadline(): Deadline;
    /** Writes `next` if the job is still as it was `expected`. */
    replace(expected: JobDocument, next: JobDocument, session?: ClientSession): Promise<boolean>;
    /**
     * Writes the result of `decide`, and retries if another write came first. Returns the latest document and whether
     * this call wrote it.
     */
    change(
      expected: JobDocument | null,
      decide: (document: JobDocument) => JobDocument | undefined,
      session?: ClientSession,
    ): Promise<
      Readonly<
        { document: JobDocument; isChanged: true } | { document: JobDocument | null; isChanged: false }
      >
    >;
    /** Starts a session with a transaction. The caller must end the session, which rolls back uncommitted writes. */
    begin(): ClientSession;
    /** Runs `work` within the call timeout and then ends the session, even if `work` is still waiting for a commit. */
    finish<Result>(session: ClientSession, work: () => Promise<Result>): Promise<Result>;
    transact<Result>(work: (session: ClientSession) => Promise<Result>): Promise<Result>;
    /** Retries `work` after write conflicts, for at most `retryForMs` (default: the call timeout). */
    retried<Result>(work: () => Promise<Result>, retryForMs?: number): Promise<Result>;
  }>;

/** How long one part of an exchange retries conflicts. It is short because the worker's renewals wait for it. */
export const CONTENTION_RETRY_MS = 500;

const DURABLE_OPTIONS = {
  readPreference: 'primary',
  readConcern: { level: 'local' } as NonNullable<DbOptions['readConcern']>,
  writeConcern: { w: 'majority', journal: true },
} as const;

export function createJobDatabase(
  { client, databaseName }: Db,
  name: string,
  clock: Clock,
  limitMs: number,
): Database {
  const db = client.db(databaseName, {
    ...DURABLE_OPTIONS,
    ignoreUndefined: true,
    // Integers are read as numbers, whatever the client is set to. The store writes none above 2^53.
    promoteValues: true,
    promoteLongs: true,
    useBigInt64: false,
    raw: false,
  });
  const requests = createRequests(db, clock, limitMs);
  const collections = Object.fromEntries(
    Object.entries(collectionsOf(db, name)).map(([key, collection]) => [
      key,
      withRequestTimeouts(collection as unknown as Collection, requests),
    ]),
  ) as unknown as TimeLimitedCollections;
  const inTime: Database['inTime'] = (operation, work) =>
    withTimeLimit(clock, limitMs, work, () =>
      storeUnavailable(`MongoDB did not respond to ${operation} within ${limitMs} ms.`),
    );

  // Outside of a transaction a write waits for a transaction that has the document, and holds a connection meanwhile.
  const replace: Database['replace'] = async ({ _id, revision }, next, session) =>
    (await collections.jobs.replaceOne({ _id, revision }, next, session && { session })).matchedCount === 1;
  const begin = (): ClientSession => {
    const session = client.startSession();
    session.startTransaction({ ...DURABLE_OPTIONS, maxCommitTimeMS: requests.maxTimeMS });
    return session;
  };
  const finish: Database['finish'] = async (session, work) => {
    try {
      return await inTime('a transaction', work);
    } finally {
      // If the abort is lost too, the server aborts the transaction at the end of its lifetime.
      await inTime('a rollback', () => session.endSession()).catch(() => {});
    }
  };

  return {
    ...collections,
    replace,
    begin,
    finish,
    inTime,
    deadline() {
      const startedMs = clock.monotonic();
      return {
        isHalfOver: () => clock.monotonic() - startedMs >= limitMs / 2,
        throwIfOver() {
          if (clock.monotonic() - startedMs >= limitMs)
            throw storeUnavailable(`A MongoDB call took more than ${limitMs} ms.`);
        },
      };
    },
    async primary() {
      const helloResponse = await requests.send((signal) =>
        db.command({ hello: 1 }, { readPreference: 'primary', signal }),
      );
      if (helloResponse['setName'] === undefined && helloResponse['isreplicaset'] !== true)
        throw describedOptionError(
          'db',
          'on a standalone server or a sharded cluster',
          'a replica set, which may have one member',
        );
      if (helloResponse['isWritablePrimary'] !== true)
        throw storeUnavailable('The MongoDB server is not the primary.');
      return { nowMs: Number(helloResponse['localTime']), election: String(helloResponse['electionId']) };
    },
    async change(expected, decide, session) {
      let document = expected;
      while (document !== null) {
        const next = decide(document);
        if (next === undefined) break;
        if (await replace(document, next, session)) return { document: next, isChanged: true };
        document = await collections.jobs.findOne({ _id: document._id }, session ? { session } : {});
      }
      return { document, isChanged: false };
    },
    transact(work) {
      const session = begin();
      return finish(session, async () => {
        const result = await work(session);
        await session.commitTransaction();
        return result;
      });
    },
    retried(work, retryForMs = limitMs) {
      const retryUntilMs = clock.monotonic() + retryForMs;
      return retryTransient(
        clock,
        { until: retryUntilMs, signal: undefined, isMomentary: isContention, random: Math.random },
        work,
      );
    },
  };
}

/** Maps with bounded concurrency and returns the results in the order of `items`. */
export async function mapConcurrently<Item, Answer>(
  items: readonly Item[],
  work: (item: Item) => Promise<Answer>,
): Promise<readonly Answer[]> {
  const results: Answer[] = [];
  await forEachWithConcurrency(MAX_PARALLEL_REQUESTS, items, async (item, index) => {
    results[index] = await work(item);
  });
  return results;
}

/** https://www.mongodb.com/docs/manual/reference/error-codes/ */
const MONGODB_ERROR_CODE = {
  unauthorized: 13,
  authenticationFailed: 18,
  lockTimeout: 24,
  writeConflict: 112,
  noSuchTransaction: 251,

  duplicateKey: 11_000,
} as const;

const hasCode = (error: unknown, ...codes: readonly unknown[]): boolean =>
  error instanceof Error && 'code' in error && codes.includes(error.code);

/** The server has aborted the transaction: it was open for too long, one of its requests failed, or the primary changed. */
export const isTransactionAborted = (error: unknown): boolean =>
  hasCode(error, MONGODB_ERROR_CODE.noSuchTransaction);

/** The driver sets this label if retrying the transaction may succeed. */
export const isTransient = (error: unknown): boolean =>
  (error as Partial<MongoError> | null | undefined)?.hasErrorLabel?.('TransientTransactionError') === true;

export const isDuplicateKeyError = (error: unknown): boolean =>
  hasCode(error, MONGODB_ERROR_CODE.duplicateKey);

/** Each insert here follows a read that found nothing, so a duplicate key also means that another writer came first. */
export const isContention = (error: unknown): boolean =>
  hasCode(
    error,
    MONGODB_ERROR_CODE.writeConflict,
    MONGODB_ERROR_CODE.lockTimeout,
    MONGODB_ERROR_CODE.duplicateKey,
  );

/** Converts driver errors to library errors. An unrecognized error means that the outcome is unknown. */
export function translateError(operation: string, error: unknown): Error {
  if (error instanceof TransientError || error instanceof PermanentError || error instanceof ConfigError)
    return error;
  const text = `MongoDB: ${operation}: ${textOf(error)}`;
  if (hasCode(error, MONGODB_ERROR_CODE.unauthorized, MONGODB_ERROR_CODE.authenticationFailed))
    return new ConfigError('STORE_DENIED', text, { cause: error });
  return storeUnavailable(text, error);
}

/** Wraps each method so that it waits for `ensureReady`, has a timeout and rejects with library errors. */
export function withErrorTranslation<
  Methods extends Readonly<Record<string, (...args: never[]) => Promise<unknown>>>,
>({ inTime }: Database, ensureReady: () => Promise<unknown>, methods: Methods): Methods {
  const wrappedMethods = Object.entries(methods).map(([name, method]) => [
    name,
    async (...args: never[]) => {
      try {
        await ensureReady();
        return await inTime(name, () => method(...args));
      } catch (error) {
        throw translateError(name, error);
      }
    },
  ]);
  return Object.fromEntries(wrappedMethods) as Methods;
}
