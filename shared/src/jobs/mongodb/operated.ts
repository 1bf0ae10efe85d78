/** Jobs in MongoDB as the command line and the desk open them: by a URL, and with the views of single jobs. */
import type { Db, MongoClient } from 'mongodb';
import { systemClock } from '../../core/clock.ts';
import { refusedAs } from '../../core/errors.ts';
import { jobs } from '../jobs.ts';
import { mongodbJobs } from './index.ts';
import { databaseOf, translating } from './database.ts';
import { viewsOf } from './operations.ts';

const VIEW_LIMIT_MS = 30_000;

/** `path`: the option or variable that has the URL. Throws ConfigError. */
export function connect(Client: typeof MongoClient, path: string, url: string): Db {
  try {
    return new Client(url, { appName: 'pubsub-guarantees' }).db();
  } catch {
    // The driver's text may repeat the URL, which has a password.
    throw refusedAs(path, 'no URL that the driver reads', 'mongodb://user:password@host:27017/database');
  }
}

/** `close` closes the client of `db`. */
export function operatedJobs(db: Db, collection: string) {
  const store = mongodbJobs(db, { collection });
  const own = databaseOf(db, collection, systemClock(), VIEW_LIMIT_MS);
  return {
    queue: jobs(store),
    // MongoDB reads a misspelt collection as an empty one; the store says that it is not migrated.
    views: translating(own, () => store.dead({ limit: 1 }), viewsOf(own)),
    close: () => own.inTime('closing the client', () => db.client.close()),
  };
}
