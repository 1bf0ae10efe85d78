/** A real Postgres that a handler on virtual time writes to, and that a test can stop. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { Client, Pool } from 'pg';
import { until } from 'pubsub-guarantees-emulator';
import { unprivileged } from '../../../emulator/src/postgres/postgres-server.ts';
import { postgresBinaries, startPostgres } from '../support/postgres-server.ts';

export const STEP_MS = 5_000;

export async function startDatabase(t: TestContext) {
  const binaries = postgresBinaries()[0];
  assert.ok(binaries);
  // Without hot_standby, a server in recovery rejects every connection.
  const server = await startPostgres(binaries, { hot_standby: 'off' });
  const dataDirectory = join(server.directory, 'data');
  const pool = new Pool(server.config).on('error', () => {});
  t.after(async () => {
    await pool.end();
    await server.close();
  });
  await pool.query('create table changes (id serial, key text, number int)');
  let restarted: Promise<void> | undefined;
  const queries = new Set<Promise<unknown>>();
  return {
    pool,
    /** The handlers' queries that are in progress. */
    queries,
    async insert(key: string, number: number) {
      const query = pool.query('insert into changes (key, number) values ($1, $2)', [key, number]);
      queries.add(query);
      await query.finally(() => queries.delete(query));
    },
    /** Queries take real time, so the clock waits for them after each step. */
    advance: async (clock: Readonly<{ advance(ms: number): Promise<void> }>, durationMs: number) => {
      for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += STEP_MS) {
        await clock.advance(STEP_MS);
        await Promise.allSettled(queries);
      }
    },
    kill: server.kill,
    /** Makes every insert wait until the server dies. */
    async lock() {
      const client = new Client(server.config).on('error', () => {});
      await client.connect();
      await client.query('begin; lock table changes');
    },
    async startRecovery() {
      writeFileSync(join(dataDirectory, 'standby.signal'), '');
      restarted = server.restart();
      await until(
        async () => (await pool.query('select').catch(({ code }: { code?: string }) => code)) === '57P03',
      );
    },
    async endRecovery() {
      const options = { ...unprivileged(), cwd: server.directory };
      execFileSync(join(binaries.folder, 'pg_ctl'), ['promote', '-D', dataDirectory], options);
      await restarted;
    },
  };
}
