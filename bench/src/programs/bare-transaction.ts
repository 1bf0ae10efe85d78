/** Commits an order with an outbox row, publishes the row and deletes it. It has no relay for failed publishes. */
import { PubSub } from '@google-cloud/pubsub';
import pg from 'pg';
import { INSERT_ORDER, ORDER } from './parts/order.ts';
import { setOperation } from './parts/probe.ts';

const pool = new pg.Pool(JSON.parse(process.env['POSTGRES'] ?? '') as pg.PoolConfig);
const topic = new PubSub().topic('orders');

setOperation(async () => {
  const client = await pool.connect();
  await client.query('begin');
  await client.query(INSERT_ORDER, [ORDER]);
  const { rows } = await client.query<{ id: string }>('insert into outbox (body) values ($1) returning id', [
    ORDER,
  ]);
  await client.query('commit');
  client.release();
  await topic.publishMessage({ json: ORDER });
  await pool.query('delete from outbox where id = $1', [rows[0]?.id]);
});
