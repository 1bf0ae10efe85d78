/**
 * Claims in Postgres with a pool of their own. Only a function that is configured so loads this file, and a package has it
 * only where it was asked for (`npm run package -- --postgres`).
 */
import { GoogleAuth } from 'google-auth-library';
import { Pool } from 'pg';
import { parseIntoClientConfig } from 'pg-connection-string';
import { type Duration, type Log, toMilliseconds } from 'pubsub-guarantees/internal';
import { describeError } from 'pubsub-guarantees/internal/error-text';
import type { ClaimStore } from 'pubsub-guarantees/dedup';
import { postgresClaims } from 'pubsub-guarantees/dedup/postgres';
import type { PostgresConfig } from './postgres-config.ts';

/** What a login takes: https://cloud.google.com/sql/docs/postgres/iam-logins#log-in-with-manual */
const LOGIN = 'https://www.googleapis.com/auth/sqlservice.login';

export function claimsInPostgres(
  { url, schema, byIam, connections }: PostgresConfig,
  callTimeout: Duration,
  log: Log,
): ClaimStore {
  const pool = new Pool({
    ...parseIntoClientConfig(url),
    ...(byIam && { password: loginToken() }),
    application_name: 'pubsub-guarantees',
    max: connections,
    // An attempt that hangs gives its place in the pool back.
    connectionTimeoutMillis: toMilliseconds(callTimeout),
    keepAlive: true,
  });
  // Of idle connections. Without a listener one that breaks would end the process; a call answers with its own error.
  pool.on('error', (error: Error) => log.warn('Postgres is not reachable', { error: describeError(error) }));
  return postgresClaims(pool, { schema, callTimeout, log });
}

/** Asked for with each connection. The client keeps a token for as long as it is valid. */
function loginToken(): () => Promise<string> {
  const auth = new GoogleAuth({ scopes: [LOGIN] });
  return async () => (await auth.getAccessToken()) ?? '';
}
