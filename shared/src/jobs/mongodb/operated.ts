/** Opens a MongoDB job store from a URL, with its read-only views, for the command line and Desk. */
import type { Db, MongoClient } from 'mongodb';
import { systemClock } from '../../core/clock.ts';
import { refusedAs } from '../../core/errors.ts';
import { jobs } from '../jobs.ts';
import { mongodbJobs } from './index.ts';
import { databaseOf, translating } from './database.ts';
import { viewsOf } from './operations.ts';

const VIEW_LIMIT_MS = 30_000;

/** `path` names the option or variable that holds the URL. Throws ConfigError for an invalid URL. */
export function connect(Client: typeof MongoClient, path: string, url: string): Db {
  try {
    return new Client(url, { appName: 'pubsub-guarantees' }).db();
  } catch {
    // The driver's text may repeat the URL, which has a password.
    throw refusedAs(path, 'not a valid MongoDB URL', 'mongodb://user:password@host:27017/database');
  }
}

/** `close` closes the client of `db`. */
export function operatedJobs(db: Db, collection: string) {
  const store = mongodbJobs(db, { collection });
  const own = databaseOf(db, collection, systemClock(), VIEW_LIMIT_MS);
  return {
    queue: jobs(store),
    // MongoDB treats a misspelled collection as empty, so a store call first checks that it is migrated.
    views: translating(own, () => store.dead({ limit: 1 }), viewsOf(own)),
    close: () => own.inTime('closing the client', () => db.client.close()),
  };
}
