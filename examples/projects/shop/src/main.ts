import { once } from 'node:events';
import { serve } from '@hono/node-server';
import { api } from './api.ts';
import { app, redis } from './app.ts';
import { pool } from './db.ts';
import './subscribers.ts';

const { K_SERVICE, PORT } = process.env;
const hostname = K_SERVICE ? '0.0.0.0' : '127.0.0.1'; // Cloud Run sets K_SERVICE.
const server = serve({ fetch: api.fetch, hostname, port: Number(PORT) }, ({ port }) =>
  console.log(`The shop is open at http://${hostname}:${port}`),
);

// #region shutdown
await Promise.race([once(process, 'SIGTERM'), once(process, 'SIGINT')]);
await once(server.close(), 'close');
await app.close();
await pool.end();
redis.disconnect();
// #endregion
console.log('The shop is closed.');
