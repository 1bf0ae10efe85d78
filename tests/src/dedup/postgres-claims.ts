/**
 * Claims in a real Postgres, for tests: a server, a pool over it or over a pooler in front, and its table.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type pg from 'pg';
import type { ClaimStoreUnderTest } from '#shared/contracts/dedup/store.ts';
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
  /** Lets that much time pass for every row. */
  pass(milliseconds: number): Promise<void>;
  /** Ends the pool, and then what `close` of its making ends. */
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

/** As the contract suite wants them. */
export async function claimsUnderTest(
  config: pg.PoolConfig,
  close: () => Promise<void>,
): Promise<ClaimStoreUnderTest> {
  const database = await claimsDatabase(config, close);
  const { pool } = database;
  return {
    // A busy machine may take its time: this suite is not about that limit.
    store: database.open({ callTimeout: '2m' }),
    // The suite judges by the time that its calls take, which an older row would add to.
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
