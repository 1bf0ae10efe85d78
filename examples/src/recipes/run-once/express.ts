// oxlint-disable no-console
import express from 'express';
import { Pool } from 'pg';
import { runOnce } from 'pubsub-guarantees/dedup';
import { migrateClaims, postgresClaims } from 'pubsub-guarantees/dedup/postgres';
import { sendMail } from './send-mail.ts';

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] }).on('error', console.error);
await migrateClaims(pool); // Creates the table. You can run it with your own migrations instead.
const once = runOnce(postgresClaims(pool), { consumer: 'send-mail' });

const app = express();
app.post('/push', express.json({ limit: '16mb' }), async (request, response) => {
  try {
    const order = JSON.parse(Buffer.from(request.body.message.data, 'base64').toString());
    await once(order.id, () => sendMail(order));
    response.sendStatus(204);
  } catch (error) {
    console.error(error);
    response.sendStatus(500); // Pub/Sub redelivers the message.
  }
});
app.listen(Number(process.env['PORT']), process.env['K_SERVICE'] ? '0.0.0.0' : '127.0.0.1');
