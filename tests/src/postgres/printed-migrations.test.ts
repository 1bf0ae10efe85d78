/** Applies the SQL from `migrate --print` with psql, and compares the result with the schema that `migrate` creates. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import pg from 'pg';
import { COMMANDS } from '#shared/cli/commands.ts';
import { stopsOlderRelease } from '#shared/cli/postgres-migrate.ts';
import { systemClock } from '#shared/core/clock.ts';
import { connectionsOf } from '#shared/postgres/connection.ts';
import { parseCommandLine } from '#shared/fixtures/command-line.ts';
import { formatOutput, type CommandOutput } from '#shared/cli/usage.ts';
import { postgresBinaries, startPostgres } from '../support/postgres-server.ts';
import { COMPILE_CACHE } from '../support/child-processes.ts';

const BIN = fileURLToPath(new URL('../../../shared/bin/pubsub-guarantees.js', import.meta.url));
const RELEASED = new URL('../../releases/ac5f078a/stored/postgres/schema.sql', import.meta.url);
const [binaries] = postgresBinaries();
const hasTools = binaries !== undefined && spawnSync('pg_dump', ['--version']).status === 0;

const ALL_AT_ONCE = ['jobs', 'migrate', '--also', 'outbox,inbox,sagas', '--grant', 'app@shop.iam=mail'];
const LINES = [
  ALL_AT_ONCE,
  ['claims', 'migrate', '--grant', 'app@shop.iam'],
  ...['claims', 'outbox', 'inbox', 'sagas', 'jobs'].map((store) => [store, 'migrate', '--schema', 'Größe-1']),
];

async function cli(args: readonly string[]): Promise<string> {
  const parsed = parseCommandLine(COMMANDS, args, {});
  assert.ok(typeof parsed !== 'string');
  return formatOutput((await parsed.command.run(parsed.request)) as CommandOutput, false);
}

test('the SQL from migrate --print creates and upgrades the same schemas as migrate', {
  skip: !hasTools && 'needs Postgres and pg_dump',
}, async (t) => {
  assert.ok(binaries !== undefined);
  const server = await startPostgres(binaries);
  t.after(() => server.close());
  const urlOf = (database: string): string =>
    `postgresql://${server.config.user}@${server.config.host}:${server.port}/${database}`;
  const psql = (database: string, input: string, ...flags: string[]): string =>
    execFileSync('psql', ['-XqAt', '-v', 'ON_ERROR_STOP=1', ...flags, '-f', '-', urlOf(database)], {
      input,
      encoding: 'utf8',
      stdio: 'pipe',
    });
  const stateOf = (database: string): string =>
    execFileSync('pg_dump', ['--column-inserts', urlOf(database)], { encoding: 'utf8' })
      .replaceAll(/^\\(?:un)?restrict .*$/gm, '')
      // Removes two values that depend on the current time.
      .replaceAll(/(setval\(.+inbox_revision'), \d{16}/g, '$1')
      .replaceAll(/(_version \(v, at\) VALUES \(\d+), '[^']+'/g, '$1');
  psql('postgres', 'create role "app@shop.iam"');
  const script = (await Promise.all(LINES.map((line) => cli([...line, '--print'])))).join('\n');

  for (const [name, before] of [
    ['empty', ''],
    ['released', readFileSync(RELEASED, 'utf8')],
  ] as const) {
    await t.test(
      `the printed SQL and migrate produce the same schema from the ${name} database`,
      async () => {
        const [migrated, printed] = [`${name}_migrated`, `${name}_printed`];
        for (const database of [migrated, printed]) {
          psql('postgres', `create database ${database}`);
          psql(database, before);
        }
        for (const line of LINES) await cli([...line, '--url', urlOf(migrated)]);
        const expected = stateOf(migrated);
        assert.match(expected, /INSERT INTO outbox.outbox_version \(v, at\) VALUES \(5\)/);
        psql(printed, script);
        assert.equal(stateOf(printed), expected);
        psql(printed, script, '--single-transaction');
        assert.equal(stateOf(printed), expected, 'a second run changes nothing');
      },
    );
  }

  await t.test('migrate --rolling updates the oldest tables', async () => {
    psql('postgres', 'create database rolling');
    psql('rolling', readFileSync(RELEASED, 'utf8'));
    assert.doesNotMatch(await cli(['migrate', '--url', urlOf('rolling'), '--rolling']), /unchanged/);
    const versions = 'select max(j.v), max(o.v) from jobs.job_version j, outbox.outbox_version o';
    assert.equal(psql('rolling', versions), '6|5\n');
  });

  await t.test('a rolling migration may add one version to the tables of 0.17.0, but not two', async () => {
    const pool = new pg.Pool({ connectionString: urlOf('rolling') });
    const connections = connectionsOf(pool, systemClock(), 10_000);
    try {
      for (const [schema, table, releasedVersion] of [
        ['jobs', 'job_version', 5],
        ['outbox', 'outbox_version', 5],
      ] as const) {
        const stops = (version: number): Promise<boolean> =>
          stopsOlderRelease(connections, { schema, table, migrations: [{ version, statements: [] }] });
        assert.deepEqual([await stops(releasedVersion + 1), await stops(releasedVersion + 2)], [false, true]);
      }
    } finally {
      await pool.end();
    }
  });

  await t.test('a script from migrate --print that fails partway creates no schema', async () => {
    const failing = await cli(['outbox', 'migrate', '--print', '--grant', 'nobody']);
    assert.throws(() => psql('postgres', failing), /role "nobody" does not exist/);
    assert.equal(psql('postgres', `select count(*) from pg_namespace where nspname = 'outbox'`), '0\n');
  });
});

test('printed SQL has no question mark, which Knex would treat as a placeholder', async () => {
  for (const line of LINES) assert.doesNotMatch(await cli([...line, '--print']), /\?/);
});

test('--print writes the whole script to a pipe, without a database', async () => {
  const args = [...ALL_AT_ONCE, '--print'];
  const printed = execFileSync(process.execPath, ['--conditions=source', BIN, ...args], {
    env: { ...COMPILE_CACHE },
    encoding: 'utf8',
  });
  assert.equal(printed, `${await cli(args)}\n`);
});
