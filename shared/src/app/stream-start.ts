/** The `start` option of an ordered subscriber. */
import { optionError } from '../core/errors.ts';
import { type Check, integer } from '../core/options.ts';
import type { StreamOptions } from '../order/stream/options.ts';
import { postgresOutboxAdmin } from '../outbox/postgres/admin.ts';
import { OUTBOX_TABLES } from '../outbox/postgres/tables.ts';
import type { Runtime } from './runtime.ts';

export const checkStart: Check = (path, value) => {
  if (typeof value === 'number') integer(0)(path, value);
  else if (value !== 'counter' && value !== 'lowest')
    throw optionError(path, value, 'an integer of 0 or more, "counter" or "lowest"');
};

/** The counters are in the database of the app's transactions, whichever store the subscriber has. */
export function resolveStart(
  { clients, stores }: Runtime,
  start: number | 'counter' | 'lowest',
): NonNullable<StreamOptions['start']> {
  if (start !== 'counter') return start;
  if (!clients.hasPostgres) return stores.counters();
  const pool = clients.pool(OUTBOX_TABLES, 'the option start');
  return { read: postgresOutboxAdmin(pool, OUTBOX_TABLES.defaultSchema).readCounter };
}
