/**
 * Test setup for claims in a real Postgres: a pool that connects directly or through a pooler, and the claims table.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type pg from 'pg';
import type { ClaimStoreUnderTest } from '#shared/contracts/dedup/requests.ts';
import {
  migrateClaims,
  type PostgresClaims,
  postgresClaims,
  type PostgresClaimsOptions,
} from '#shared/dedup/postgres/index.ts';
import { silent } from '#shared/core/log.ts';
import { poolOf } from '../jobs/postgres-jobs.ts';

export type ClaimsDatabase = Readonly<{
  pool: pg.Pool;
  open(options?: PostgresClaimsOptions): PostgresClaims;
  /** Simulates the passing of time by moving every row's expiry times back. */
  pass(milliseconds: number): Promise<void>;
  /** Ends the pool, and then calls the `close` function that was passed to `claimsDatabase`. */
  close(): Promise<void>;
}>;

export async function claimsDatabase(
  config: pg.PoolConfig,
  close: () => Promise<void>,
): Promise<ClaimsDatabase> {
  const pool = poolOf(config);
  try {
    await migrateClaims(pool);
  } catch (error) {
    await pool.end();
    await close();
    throw error;
  }
  return {
    pool,
    open: (options) => postgresClaims(pool, { log: silent, ...options }),
    async pass(milliseconds) {
      await pool.query(
        `update claims.claim set counts_until = counts_until - $1::float8 * interval '1 ms',
          kept_until = kept_until - $1::float8 * interval '1 ms'`,
        [milliseconds],
      );
    },
    async close() {
      await pool.end();
      await close();
    },
  };
}

/** Returns the claim store in the form that the contract suite expects. */
export async function claimsUnderTest(
  config: pg.PoolConfig,
  close: () => Promise<void>,
): Promise<ClaimStoreUnderTest> {
  const database = await claimsDatabase(config, close);
  const { pool } = database;
  return {
    // Uses a long timeout for busy machines, because this suite does not test timeouts.
    store: database.open({ callTimeout: '2m' }),
    // Waits in real time instead of moving the rows' expiry times, because the contract suite measures how long its
    // calls take.
    pass: (milliseconds) => pause(milliseconds),
    plantUnrecognised: [
      {
        what: 'a row of a later version',
        plant: async (key) => {
          await pool.query(
            `insert into claims.claim (key, owner, fingerprint, message_id, state, v, token, counts_until, kept_until)
              values ($1, 'o', 'f', 'm', 1, 2, 1, now() - interval '1 hour', now() + interval '1 day')`,
            [key],
          );
        },
      },
    ],
    close: database.close,
  };
}
