/** Tests log tailing against a real Postgres. The relays poll only once a day unless a test sets another interval. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { until } from 'pubsub-guarantees-emulator';
import { type Clock, systemClock } from '#shared/core/clock.ts';
import { type LogFields, silent } from '#shared/core/log.ts';
import type { RelayStore } from '#shared/outbox/outbox-store.ts';
import { postgresTail, type PostgresTailOptions } from '#shared/outbox/postgres/tail.ts';
import { relay, type RelayOptions } from '#shared/outbox/relay.ts';
import { pgbouncerProgram, startPgbouncer } from '../support/pgbouncer.ts';
import { postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { startProxy } from '../support/proxy.ts';
import { openOutbox } from './postgres-fixture.ts';

const [binaries] = postgresBinaries();
const skip = binaries === undefined && 'no postgres on this machine';
const server = binaries && (await startPostgres(binaries, { wal_level: 'logical' }));
after(() => server?.close());

/**
 * Runs a relay with log tailing. The tailing connection's pings and backoffs run `speed` times faster than in
 * production.
 */
function startRelay(
  t: TestContext,
  store: RelayStore,
  tailing: PostgresTailOptions,
  speed = 1,
  options: RelayOptions = {},
) {
  const [published, warnings]: [string[], string[]] = [[], []];
  const counts = { starts: 0, timers: 0 };
  const real = systemClock();
  const clock: Clock = {
    ...real,
    after(ms, callback) {
      counts.timers += 1;
      return real.after(ms / speed, callback);
    },
  };
  const log = {
    info: () => void (counts.starts += 1),
    warn: (_text: string, fields?: LogFields) => void warnings.push(String(fields?.['error'])),
    error: assert.fail,
  };
  const { watch } = postgresTail(tailing);
  const publisher = {
    publish: async ({ data }: { data: Uint8Array }) => String(published.push(Buffer.from(data).toString())),
  };
  const stopping = new AbortController();
  const running = relay(store, publisher, {
    interval: '1d',
    log: silent,
    tail: { watch: (onCommit, { signal }) => watch(onCommit, { clock, log, signal }) },
    ...options,
  }).run(stopping.signal);
  const stop = (): Promise<void> => {
    stopping.abort();
    return running;
  };
  t.after(stop);
  return { published, warnings, counts, stop };
}

test('log tailing publishes commits without polling, and a stopped relay leaves no replication slot', {
  skip,
}, async (t) => {
  const schema = 'My-Outbox';
  const { store, url, createPublication, write, slots } = await openOutbox(t, server!, schema);
  await createPublication();
  const { published, warnings, counts, stop } = startRelay(t, store, { connection: url, schema });
  await until(() => counts.starts === 1);
  // Writes rows one at a time. The relay's startup passes cannot find them all, so log tailing must trigger some of the
  // publishes.
  for (const [index, key] of ['a', undefined, 'a', 'b', undefined].entries()) {
    await write(String(index), key);
    await until(() => published.length > index);
  }
  assert.deepEqual(
    [published, warnings, await slots()],
    [['0', '1', '2', '3', '4'], [], [{ temporary: true }]],
  );
  await stop();
  await until(async () => (await slots()).length === 0);
});

test("an idle outbox's replication slot retains no WAL while other tables change", { skip }, async (t) => {
  const { store, config, pool, createPublication } = await openOutbox(t, server!);
  await createPublication();
  const { counts } = startRelay(t, store, { connection: config }, 10);
  await until(() => counts.starts === 1);
  await pool.query('create table busy as select generate_series(1, 10000)');
  const { rows } = await pool.query('select pg_current_wal_lsn() as position');
  const hasPassed =
    'select from pg_replication_slots where database = current_database() and restart_lsn >= $1';
  const isReleased = async (): Promise<boolean> => {
    // A checkpoint writes the list of open transactions to the WAL, which lets the replication slot advance.
    await pool.query('checkpoint');
    return (await pool.query(hasPassed, [rows[0].position])).rowCount === 1;
  };
  await until(isReleased, 'the slot has passed the changes', 200);
  assert.equal(counts.starts, 1);
});

test('log tailing replaces an unresponsive connection and publishes the commits that it missed', {
  skip,
}, async (t) => {
  const { store, config, createPublication, write } = await openOutbox(t, server!);
  await createPublication();
  const proxy = await startProxy(config.port);
  t.after(proxy.close);
  const { published, warnings, counts } = startRelay(
    t,
    store,
    { connection: { ...config, port: proxy.port } },
    20,
  );
  await until(() => counts.starts === 1);
  proxy.silence();
  await write('missed');
  await until(() => counts.starts > 1 && published.length === 1);
  assert.equal(warnings[0], 'Postgres did not respond within 30 s.');
});

test('a missing privilege or publication is reported once, and tailing starts after the fix', {
  skip,
}, async (t) => {
  const { store, config, pool, write } = await openOutbox(t, server!);
  await pool.query('create role tailer login');
  const connection = { ...config, user: 'tailer' };
  const { published, warnings, counts } = startRelay(t, store, { connection }, 100, { interval: '50ms' });
  await write('polled');
  await until(() => published.length === 1 && counts.timers > 8);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0]!, /alter role NAME replication/);
  await pool.query('alter role tailer replication');
  const advice = await until(() => warnings[1]);
  await pool.query(advice.replace('The publication is missing. Run: ', ''));
  await until(() => counts.starts === 1);
  assert.equal(warnings.length, 2);
});

test('without wal_level=logical the relay warns once and polls', { skip }, async (t) => {
  const plain = await startPostgres(binaries!);
  t.after(plain.close);
  const { store, config, write } = await openOutbox(t, plain);
  const { published, warnings, counts, stop } = startRelay(t, store, { connection: config }, 100, {
    interval: '50ms',
  });
  await write('polled', 'a');
  await until(() => published.length === 1 && counts.timers > 12);
  await stop();
  assert.equal(warnings.length, 1);
  assert.match(warnings[0]!, /^wal_level is replica\. Set it to logical .* cloudsql\.logical_decoding/);
});

test('log tailing pauses while synchronous_standby_names would make it a synchronous standby', {
  skip,
}, async (t) => {
  const own = await startPostgres(binaries!, { wal_level: 'logical', synchronous_commit: 'local' });
  t.after(own.close);
  const { store, config, pool, createPublication, slots } = await openOutbox(t, own);
  await createPublication();
  const listStandbys = async (names: string): Promise<void> => {
    await pool.query(`alter system set synchronous_standby_names = '${names}'`);
    await pool.query('select pg_reload_conf()');
  };
  const { warnings, counts } = startRelay(t, store, { connection: config }, 10);
  for (const [index, names] of ['*', 'any 1 (a, "PubSub-Guarantees tail")'].entries()) {
    await listStandbys('tail');
    await until(() => counts.starts > index);
    await listStandbys(names);
    await until(async () => warnings.at(-1)?.includes(names) && (await slots()).length === 0);
    const { timers } = counts;
    await until(() => counts.timers > timers + 4, 'the tail has tried again');
    assert.equal(counts.starts, index + 1);
  }
});

test('log tailing reports a commit with an ordering key if the publication includes updates', {
  skip,
}, async (t) => {
  const { store, pool, url } = await openOutbox(t, server!);
  await pool.query('create publication outbox_tail for table outbox.outbox_row');
  const { published, counts } = startRelay(t, store, { connection: url });
  await until(() => counts.starts === 1);
  // The relay's startup passes cannot find all of these rows.
  for (let count = 1; count <= 5; count += 1) {
    await pool.query("select outbox.outbox_send('projects/shop/topics/orders', 'a', ordering_key => 'k')");
    await until(() => published.length === count);
  }
});

const pgbouncer = pgbouncerProgram();

test('tailing through PgBouncer logs a warning that suggests --direct-url', {
  skip: skip || (pgbouncer === undefined && 'no pgbouncer on this machine'),
}, async (t) => {
  const { store, config, createPublication } = await openOutbox(t, server!);
  await createPublication();
  const pooler = await startPgbouncer(pgbouncer!, { ...server!, config }, 2);
  t.after(pooler.close);
  const { warnings, counts } = startRelay(t, store, { connection: pooler.config });
  await until(() => warnings.length + counts.starts > 0);
  if (counts.starts > 0) return t.skip('this PgBouncer passes replication connections on');
  assert.match(warnings[0]!, /--direct-url/);
});

test('log tailing does not block the shutdown of Postgres, and resumes after a restart', {
  skip,
}, async (t) => {
  const own = await startPostgres(binaries!, { wal_level: 'logical' });
  t.after(own.close);
  const { store, config, createPublication, write } = await openOutbox(t, own);
  await createPublication();
  const { published, counts } = startRelay(t, store, { connection: config }, 10);
  await until(() => counts.starts === 1);
  process.kill(own.pid, 'SIGINT');
  await until(() => !existsSync(join(own.directory, 'data', 'postmaster.pid')), 'Postgres has stopped');
  await own.restart();
  await until(() => counts.starts > 1);
  await write('after');
  await until(() => published.length > 0);
  assert.deepEqual(published, ['after']);
});
