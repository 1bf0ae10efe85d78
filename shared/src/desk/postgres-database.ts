/** Jobs, sagas and the outbox in Postgres. The client `pg` is an optional peer, so the first action that needs it loads this file. */
import pg from 'pg';
import { jobs } from '../jobs/jobs.ts';
import { postgresJobs } from '../jobs/postgres/index.ts';
import { postgresJobViews } from '../jobs/postgres/views.ts';
import { postgresOutboxAdmin } from '../outbox/postgres/admin.ts';
import { postgresSagas } from '../sagas/postgres/index.ts';

/** By default, `pg` waits forever for an unresponsive host, which also blocks `close`. */
const CONNECT_TIMEOUT_MS = 30_000;

export function open(connectionString: string, jobsSchema: string) {
  const pool = new pg.Pool({
    connectionString,
    max: 2,
    connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
    application_name: 'pubsub-guarantees desk',
  });
  // The pool replaces an idle connection that breaks; without a listener Node would end the process.
  pool.on('error', () => undefined);
  return {
    queue: jobs(postgresJobs(pool, { schema: jobsSchema })),
    views: postgresJobViews(pool, jobsSchema),
    sagasIn: (schema: string) => postgresSagas(pool, { schema }),
    outboxIn: (schema: string) => postgresOutboxAdmin(pool, schema),
    close: () => pool.end(),
  };
}
