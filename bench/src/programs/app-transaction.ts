import pg from 'pg';
import { guarantees } from 'pubsub-guarantees/app';
import { INSERT_ORDER, ORDER } from './parts/order.ts';
import { setOperation } from './parts/probe.ts';

const app = guarantees({ postgres: new pg.Pool(JSON.parse(process.env['POSTGRES'] ?? '') as pg.PoolConfig) });

setOperation(() =>
  app.transaction(async (transaction) => {
    await transaction.query(INSERT_ORDER, [ORDER]);
    await app.publish('orders', ORDER, { transaction });
  }),
);
