/* oxlint-disable no-console -- an example shows what it does */
/**
 * Postgres inbox example: a payment is published three times and booked once. The handler's rows, the deduplication
 * record and the receipt commit together in your own database. The example runs with plain `pg`, Drizzle and Kysely.
 *
 * Run it while `npm start -- --jobs` is running, with the environment variables that it prints:
 *
 *   PUBSUB_EMULATOR_HOST=… DATABASE_URL=… npm exec -- node --conditions=source examples/src/postgres/inbox.ts
 */
import { randomUUID } from 'node:crypto';
import { PubSub } from '@google-cloud/pubsub';
import pg from 'pg';
import { compose, type Middleware, outgoing } from 'pubsub-guarantees';
import { inbox, type InboxHandler } from 'pubsub-guarantees/dedup';
import {
  migrateInbox,
  postgresInbox,
  type PostgresTransaction,
} from 'pubsub-guarantees/dedup/postgres-inbox';
import { relay } from 'pubsub-guarantees/outbox';
import { migrateOutbox, postgresOutbox } from 'pubsub-guarantees/outbox/postgres';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { receive } from 'pubsub-guarantees/receive/pubsub';
import { localProject } from '../local-stack.ts';
import { RECEIPTS, TABLES } from './payments.ts';
import { book as withDrizzle } from './with-drizzle.ts';
import { book as withKysely } from './with-kysely.ts';
import { book as withPg } from './with-pg.ts';

const projectId = await localProject('PUBSUB_EMULATOR_HOST');
const pubsub = new PubSub({ projectId });
const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] });
const publisher = pubsubPublisher(pubsub);
const [receipts] = await pubsub.topic(RECEIPTS).get({ autoCreate: true });

// In production, migrate once at deployment: npx pubsub-guarantees jobs migrate --also inbox,outbox
await Promise.all([migrateInbox(pool), migrateOutbox(pool)]);
await pool.query(TABLES);

// In production, also run relay(rows, publisher).sweep(…) about once a minute, to publish receipts after a crash.
const rows = postgresOutbox(pool, { projectId });
const store = postgresInbox(pool, { outbox: rows });

async function show(library: string, book: InboxHandler<PostgresTransaction>): Promise<void> {
  const account = randomUUID();
  const [payments] = await pubsub.createTopic(`example-payments-${account}`);
  const [subscription] = await payments.createSubscription(`example-payments-${account}`);
  const [mail] = await receipts.createSubscription(`example-receipts-${account}`);
  const outcomes: string[] = [];
  const finished = Promise.withResolvers<void>();
  const watch: Middleware = (next) => async (message, context) => {
    const outcome = await next(message, context);
    outcomes.push(outcome.kind === 'ack' ? outcome.reason : `${outcome.kind}: ${String(outcome.error)}`);
    if (outcomes.length === 3) finished.resolve();
    return outcome;
  };
  const once = inbox(store, { publisher })(book);
  const receiver = receive(subscription, compose(once, [watch]), { consumer: 'example-ledger' });
  const received: string[] = [];
  const arrived = Promise.withResolvers<void>();
  mail.on('message', (receipt) => {
    received.push(receipt.data.toString());
    receipt.ack();
    arrived.resolve();
  });

  const data = JSON.stringify({ account, amount: 10 });
  const payment = outgoing(payments.name, { data, dedupId: `payment-${account}` });
  for (let attempt = 1; attempt <= 3; attempt += 1) await publisher.publish(payment);

  await finished.promise;
  await arrived.promise;
  type Booked = Readonly<{ entries: string; amount: string; balance: string }>;
  const text = `select count(*) as entries, max(e.amount) as amount, min(a.balance) as balance
    from entry e join account a on a.id = e.account where a.id = $1`;
  const [booked] = (await pool.query<Booked>(text, [account])).rows;
  console.log(`${library}: deliveries: ${outcomes.toSorted().toReversed().join(', ')}`);
  console.log(`  entries: ${booked?.entries} of ${booked?.amount} EUR, balance: ${booked?.balance} EUR`);
  console.log(`  receipts: ${received.join(', ')}`);
  await receiver.close();
  await mail.close();
  await Promise.all([subscription.delete(), mail.delete()]);
  await payments.delete();
}

await show('pg', withPg);
await show('Drizzle', withDrizzle);
await show('Kysely', withKysely);
const { due: pending } = await relay(rows, publisher).sweep({ signal: new AbortController().signal });
console.log(`left in the outbox: ${pending}`);

await publisher.close();
await pubsub.close();
await pool.end();
