/**
 * Time limits for single requests to MongoDB. The server stops a request at `maxTimeMS`. The client aborts its signal at the same
 * time, which makes the driver close the connection. Otherwise a silent connection would keep its place in the pool.
 */
import type { Collection, Db, Document } from 'mongodb';
import { withTimeLimit } from '../../async/time-limit.ts';
import type { Clock } from '../../core/clock.ts';
import { storeUnavailable } from '../../core/errors.ts';

type Request<Result> = (signal: AbortSignal) => Promise<Result>;

export type Requests = Readonly<{
  maxTimeMS: number;
  /** Rejects with STORE_UNAVAILABLE if the server does not respond in time. */
  send<Result>(request: Request<Result>): Promise<Result>;
}>;

/** Writes that are sent together share a flush of the journal. Each takes one of the client's 100 connections. */
export const MAX_PARALLEL_REQUESTS = 16;
const MAX_SERVER_TIME_MS = 2 ** 31 - 1;
/** The driver applies the signal only to the request for a cursor's first batch, which holds up to 16 MB. */
const SINGLE_BATCH_SIZE = 1_000_000;

export function createRequests(db: Db, clock: Clock, limitMs: number): Requests {
  const sendOnce = <Result>(request: Request<Result>, onTimeout?: () => void): Promise<Result> => {
    const timeoutController = new AbortController();
    const abortOnTimeout = (): Error => {
      const error = storeUnavailable(`MongoDB did not respond within ${limitMs} ms.`);
      timeoutController.abort(error);
      onTimeout?.();
      return error;
    };
    return withTimeLimit(clock, limitMs, () => request(timeoutController.signal), abortOnTimeout);
  };

  // Connections usually go silent together. Without this probe, each idle one would cost a later call its whole time limit.
  let runningProbe: Promise<unknown> | undefined;
  const probeIdleConnections = (): void => {
    const ping = () => sendOnce((signal) => db.command({ ping: 1 }, { signal }));
    runningProbe ??= Promise.allSettled(Array.from({ length: MAX_PARALLEL_REQUESTS }, ping)).then(
      () => (runningProbe = undefined),
    );
  };
  return {
    maxTimeMS: Math.min(limitMs, MAX_SERVER_TIME_MS),
    send: (request) => sendOnce(request, probeIdleConnections),
  };
}

/** The methods that the store uses, each with the position of its options. */
const OPTIONS_ARGUMENT_INDEX = {
  aggregate: 1,
  countDocuments: 1,
  createIndexes: 1,
  deleteMany: 1,
  find: 1,
  findOne: 1,
  findOneAndUpdate: 2,
  insertMany: 1,
  insertOne: 1,
  replaceOne: 2,
  updateMany: 2,
  updateOne: 2,
} as const;

/** A promise, or a cursor for `find` and `aggregate`. */
type DriverResult = Promise<unknown> & Readonly<{ toArray(): Promise<unknown> }>;

/** A collection whose requests have timeouts. Its cursors support only `toArray`. */
export type TimeLimitedCollection<Schema extends Document> = Pick<
  Collection<Schema>,
  keyof typeof OPTIONS_ARGUMENT_INDEX | 'collectionName'
>;

export function withRequestTimeouts<Schema extends Document>(
  collection: Collection<Schema>,
  { send, maxTimeMS }: Requests,
): TimeLimitedCollection<Schema> {
  const methods = Object.entries(OPTIONS_ARGUMENT_INDEX).map(([name, optionsIndex]) => {
    const callDriver = (args: readonly (object | undefined)[], requestOptions: object): DriverResult =>
      (Reflect.get(collection, name) as (...driverArgs: object[]) => DriverResult).apply(collection, [
        ...Array.from({ length: optionsIndex }, (_, index) => args[index] ?? {}),
        { ...args[optionsIndex], maxTimeMS, ...requestOptions },
      ]);
    return name === 'find' || name === 'aggregate'
      ? [
          name,
          (...args: object[]) => ({
            toArray: () =>
              send((signal) => callDriver(args, { signal, batchSize: SINGLE_BATCH_SIZE }).toArray()),
          }),
        ]
      : [name, (...args: object[]) => send((signal) => callDriver(args, { signal }))];
  });
  return { ...Object.fromEntries(methods), collectionName: collection.collectionName };
}
