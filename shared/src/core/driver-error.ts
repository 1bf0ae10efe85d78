/** Reads the errors of database drivers, also inside an ORM's error, so that one classification serves every client. */
import { propertyOf } from './format-value.ts';

/**
 * Prisma and Drizzle wrap the error that has the SQLSTATE. Drizzle's wrapper also quotes the parameters. Any other error
 * is returned unchanged.
 */
export function driverErrorOf(error: unknown): unknown {
  if (propertyOf(error, 'params') !== undefined) return propertyOf(error, 'cause') ?? error;
  const adapterError = propertyOf(propertyOf(error, 'meta'), 'driverAdapterError') ?? error;
  const details = propertyOf(adapterError, 'cause');
  const code = propertyOf(details, 'originalCode');
  if (code === undefined) return error;
  const message = String(propertyOf(details, 'originalMessage'));
  return Object.assign(new Error(message, { cause: error }), { code, severity: 'ERROR' });
}

export function isMongoError(error: unknown): boolean {
  const name = propertyOf(error, 'name');
  return typeof name === 'string' && name.startsWith('Mongo');
}

/** WriteConflict and LockTimeout: https://www.mongodb.com/docs/manual/reference/error-codes/ */
const MONGO_CONFLICT_CODES: ReadonlySet<unknown> = new Set([112, 24]);
/** serialization_failure, deadlock_detected and lock_not_available. */
const POSTGRES_CONFLICT_CODES: ReadonlySet<unknown> = new Set(['40001', '40P01', '55P03']);

/** Whether a handler's own statement has lost to another transaction. */
export function isWriteConflict(thrown: unknown): boolean {
  const error = driverErrorOf(thrown);
  const code = propertyOf(error, 'code');
  if (isMongoError(error)) return MONGO_CONFLICT_CODES.has(code);
  return POSTGRES_CONFLICT_CODES.has(code) && propertyOf(error, 'severity') !== undefined;
}
