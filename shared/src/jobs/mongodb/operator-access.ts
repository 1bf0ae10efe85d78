/** Opens a MongoDB job store from a URL, with its read-only views, for the command line and Desk. */
import type { Db, MongoClient } from 'mongodb';
import { systemClock } from '../../core/clock.ts';
import { describedOptionError } from '../../core/errors.ts';
import { jobs } from '../jobs.ts';
import { mongodbJobs } from './index.ts';
import { createJobDatabase, withErrorTranslation } from './database.ts';
import { createJobViews } from './operations.ts';

const VIEW_TIMEOUT_MS = 30_000;

/** `path` names the option or variable that holds the URL. Throws ConfigError for an invalid URL. */
export function connect(Client: typeof MongoClient, path: string, url: string): Db {
  try {
    return new Client(url, { appName: 'pubsub-guarantees' }).db();
  } catch {
    // The driver's text may repeat the URL, which has a password.
    throw describedOptionError(
      path,
      'not a valid MongoDB URL',
      'mongodb://user:password@host:27017/database',
    );
  }
}

/** `close` closes the client of `db`. */
export function openJobsForOperator(db: Db, collection: string) {
  const store = mongodbJobs(db, { collection });
  const database = createJobDatabase(db, collection, systemClock(), VIEW_TIMEOUT_MS);
  return {
    queue: jobs(store),
    // MongoDB treats a misspelled collection as empty, so a store call first checks that it is migrated.
    views: withErrorTranslation(database, () => store.dead({ limit: 1 }), createJobViews(database)),
    close: () => database.inTime('closing the client', () => db.client.close()),
  };
}
