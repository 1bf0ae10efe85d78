/**
 * The work of a chaos run. Jobs are numbered, and each writes one effect in its own transaction. A Postgres job also
 * adds an ordered message to the outbox, and every fourth job starts a saga.
 */
import type { NewJob } from '#shared/jobs/index.ts';
import { defineSaga } from '#shared/sagas/index.ts';

export const PROJECT = 'demo-chaos';

/**
 * The queue of a job. A `canary` job has a single attempt, and no fault targets only its worker. So it dies only if an
 * outage or a failover is wrongly counted as a crash or an attempt.
 */
export type Role = 'plain' | 'canary';

export type WorkerTask = Readonly<{
  role: Role;
  postgres: Readonly<{ host: string; port: number; user: string; database: string }>;
  mongodbPort: number;
  pubsub: string;
  /** The lease duration. All other timeouts are derived from it. */
  leaseMs: number;
  verbose: boolean;
}>;

export const TABLES = `create table effect (n integer not null);
  create table saga_effect (n integer not null, action text not null)`;

const roleOf = (n: number): Role => (n % 5 === 0 ? 'canary' : 'plain');
export const jobOf = (n: number): NewJob => ({
  role: roleOf(n),
  kind: 'effect',
  payload: n,
  key: String(n),
  ...(roleOf(n) === 'canary' && { maxAttempts: 1 }),
});
export const keyOf = (n: number): string => `key ${n % 7}`;
export const hasMessage = (n: number): boolean => roleOf(n) === 'plain';
export const hasSaga = (n: number): boolean => n % 4 === 0;
export const isChargeRejected = (n: number): boolean => n % 3 === 0;

const step = { topic: 'steps', do: (n: number) => n, replyTimeout: '20s' } as const;
export const purchase = defineSaga<number>('purchase', { version: 1, deadline: '1h' })
  .compensable('reserve', { ...step, undo: (n) => n })
  .pivot('charge', step)
  .retriable('ship', step);
