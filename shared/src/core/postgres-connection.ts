/** Recognizes the errors with which a handler's own Postgres client reports that it has no connection. */
import { driverErrorOf } from './driver-error.ts';
import { propertyOf } from './format-value.ts';

/**
 * Connection exceptions, too_many_connections, and a server that is stopping, has crashed or is starting:
 * https://www.postgresql.org/docs/current/errcodes-appendix.html
 */
const CONNECTION_SQLSTATE = /^(?:080\d\d|53300|57P0[123])$/;
/** PgBouncer ends a connection with this code. With the severity ERROR, it reports a wrong number of parameters. */
const PROTOCOL_VIOLATION = '08P01';

/** The codes of Postgres.js and Prisma. */
const CLIENT_CODES: ReadonlySet<unknown> = new Set([
  'CONNECTION_CLOSED',
  'CONNECT_TIMEOUT',
  'P1001',
  'P1002',
  'P1017',
]);
/** `pg` gives these errors no code. */
const PG_TEXT =
  /^(?:Connection terminated (?:unexpectedly|due to connection timeout)|timeout expired$|timeout exceeded when trying to connect|Client has encountered a connection error)/;

export const isPostgresConnectionError = (error: unknown): boolean =>
  reportsNoConnection(error) || reportsNoConnection(driverErrorOf(error));

function reportsNoConnection(error: unknown): boolean {
  const [code, severity, message] = ['code', 'severity', 'message'].map((name) => propertyOf(error, name));
  if (typeof code !== 'string') return typeof message === 'string' && PG_TEXT.test(message);
  if (severity === undefined) return CLIENT_CODES.has(code);
  return CONNECTION_SQLSTATE.test(code) || (code === PROTOCOL_VIOLATION && severity === 'FATAL');
}
