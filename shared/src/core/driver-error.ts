/** Finds the Postgres driver's error inside an ORM's error, so that one classification serves every client. */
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
