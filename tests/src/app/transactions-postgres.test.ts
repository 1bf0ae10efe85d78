/** Transactions and the inbox of `guarantees()` in Postgres. examples/projects/orms covers the ORMs. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { Client, Pool } from 'pg';
import { inTransaction } from 'pubsub-guarantees/outbox/postgres';
import { until } from 'pubsub-guarantees-emulator';
import { needsPostgres } from '../support/postgres-server.ts';
import { escapeContract } from './escape-contract.ts';
import { inboxContract } from './inbox-contract.ts';
import { open, startSuite } from './suite.ts';
import { transactionContract } from './transaction-contract.ts';
import { transactionSubscribers } from './transaction-ground.ts';

const CONFIG = `stores: { postgres: {} }\n${transactionSubscribers('postgres')}  plain: { topic: plain, inbox: true }\n`;
const started = needsPostgres.skip ? undefined : await startSuite(CONFIG);

describe('transactions in Postgres', needsPostgres, () => {
  const suite = started!;
  const pool = new Pool({ connectionString: process.env.DATABASE_URL }).on('error', () => {});
  before(() => pool.query('create table rows (text text)'));
  after(() => pool.end());

  test('an inbox subscriber fails at startup if its store is not the database of the app', (t) => {
    assert.throws(
      () => open(t).subscribe('billing', () => {}),
      /subscribers\.billing\.store is postgres, but this app's transactions are in firestore.*guarantees\(\{ postgres \}\)/,
    );
    assert.throws(
      () => open(t, { postgres: pool }).subscribe('plain', () => {}),
      /subscribers\.plain\.store is firestore, but this app's transactions are in postgres/,
    );
  });

  test('an inbox subscriber rejects the option batch', (t) => {
    const subscribe = () =>
      open(t, { postgres: pool }).subscribe('billing', () => {}, {
        batch: { maxMessages: 2, maxWait: '1s' },
      });
    assert.throws(subscribe, /batch is set for a subscriber with inbox/);
  });

  test('the relay publishes rows that the app did not write, without a transaction of its own', async (t) => {
    await pool.query(`select outbox.outbox_send('events', '"left behind"')`);
    const bodies = [];
    open(t, { postgres: pool }).subscribe('events', (message) => bodies.push(message.json()));
    await until(() => bodies.length > 0);
    assert.deepEqual(bodies, ['left behind']);
  });

  test('concurrent transactions add one outbox statement each and take no lock', async (t) => {
    const bodies = [];
    const app = open(t, { postgres: pool });
    app.subscribe('events', (message) => bodies.push(message.json()));
    const queries = t.mock.method(Client.prototype, 'query');
    const numbers = [0, 1, 2, 3, 4, 5, 6, 7];
    await Promise.all(
      numbers.map((n) => app.transaction((transaction) => app.publish('events', n, { transaction }))),
    );

    const countOf = (pattern: RegExp) =>
      queries.mock.calls.filter((call) => pattern.test(String(call.arguments[0]))).length;
    assert.equal(countOf(/insert into \S+outbox_row/), numbers.length);
    assert.equal(countOf(/pg_advisory_xact_lock|'committed'/), 0);
    await until(() => bodies.length === numbers.length);
    assert.deepEqual(new Set(bodies), new Set(numbers));
  });

  const ground = {
    ...suite,
    open: (t) => open(t, { postgres: pool }),
    write: (transaction, text) => transaction.query('insert into rows values ($1)', [text]),
    async rows(prefix) {
      const { rows } = await pool.query('select text from rows where starts_with(text, $1)', [prefix]);
      return rows.map(({ text }) => String(text)).toSorted();
    },
    inForeignTransaction: (work) => inTransaction(pool, work),
  };
  transactionContract(ground);
  escapeContract(ground);
  inboxContract(ground);
});
