/* oxlint-disable no-console -- the example prints its result */
import { serve } from '@hono/node-server';
import { Hono } from 'hono';
import { guarantees } from 'pubsub-guarantees/app';

const app = guarantees();
app.subscribe('billing', (message) => console.log('charging', message.json()));

const server = new Hono().post('/pubsub', (c) => app.fetch(c.req.raw));

const hostname = process.env['K_SERVICE'] ? '0.0.0.0' : '127.0.0.1';
const http = serve({ fetch: server.fetch, hostname, port: Number(process.env['PORT']) });
process.once('SIGTERM', () => http.close(() => void app.close().finally(() => process.exit())));
