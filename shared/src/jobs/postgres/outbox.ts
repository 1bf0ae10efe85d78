/** Writes a job's messages to a Postgres outbox, in the transaction that completes the job. */
import { port } from '../../core/options.ts';
import { createOutbox } from '../../outbox/outbox.ts';
import type { PostgresOutbox } from '../../outbox/postgres/index.ts';
import type { HeldJob } from '../job-store.ts';
import type { JobOutbox } from './transaction.ts';

/**
 * Adapts a `postgresOutbox` for the `outbox` option of `postgresJobs`. A job's messages then commit together with its
 * completion, and an outbox relay publishes them. Throws ConfigError if `store` is not a Postgres outbox.
 *
 * @example
 * const rows = postgresOutbox(pool, { projectId: 'shop' });
 * const store = postgresJobs(pool, { outbox: jobOutbox(rows) });
 */
export function jobOutbox(store: PostgresOutbox): JobOutbox {
  port(['readSlot', 'writeSlot', 'written'], 'the result of postgresOutbox(pool, options)')('store', store);
  const writer = createOutbox(store);
  return {
    async add(tx, { id, token }: HeldJob, messages) {
      const slot = await writer.reserveFor(tx, messages, { id: `job ${id} ${token}` });
      slot.add(...messages);
      await store.written(tx);
    },
  };
}
