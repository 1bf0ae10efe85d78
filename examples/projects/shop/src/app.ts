import { sql } from 'drizzle-orm';
import { Redis } from 'ioredis';
import { guarantees } from 'pubsub-guarantees/app';
import { fromDrizzle } from 'pubsub-guarantees/orm';
import { db, pool } from './db.ts';
import { schemas } from './schemas.ts';

// #region app
export const redis = new Redis(process.env.REDIS_URL!, { socketTimeout: 5_000 });

export const app = guarantees({
  postgres: pool,
  transaction: (run) => db.transaction((tx) => run(fromDrizzle(tx, sql))),
  redis,
  schemas,
});
// #endregion
