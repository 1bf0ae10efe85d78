/* oxlint-disable no-console -- the example prints its result */
import { getRequestListener } from '@hono/node-server';
import express from 'express';
import { guarantees } from 'pubsub-guarantees/app';

const app = guarantees();
app.subscribe('billing', (message) => console.log('charging', message.json()));

const server = express();
server.post('/pubsub', getRequestListener(app.fetch)); // Before every parser and catch-all route
server.use(express.json());

const hostname = process.env['K_SERVICE'] ? '0.0.0.0' : '127.0.0.1';
const http = server.listen(Number(process.env['PORT']), hostname);
process.once('SIGTERM', () => http.close(() => void app.close().finally(() => process.exit())));
