/** Runs the Postgres inbox example as a user would, with each database library. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { postgresBinaries, startPostgres, startPubsub, systemClock } from 'pubsub-guarantees-emulator';
import { problemsIn } from '../problems.ts';

const EXAMPLE = fileURLToPath(new URL('./inbox.ts', import.meta.url));
const [binaries] = postgresBinaries();
const skip = binaries === undefined ? 'no postgres on this machine' : false;

test('the Postgres inbox example books a duplicated payment once with pg, Drizzle and Kysely', {
  skip,
}, async (t) => {
  if (binaries === undefined) return;
  const server = await startPostgres(binaries);
  t.after(() => server.close());
  const pubsub = await startPubsub({ clock: systemClock() });
  t.after(() => pubsub.close());
  const { host, port, user, database } = server.config;
  const env = {
    ...process.env,
    DATABASE_URL: `postgresql://${user}@${host}:${port}/${database}`,
    PUBSUB_EMULATOR_HOST: pubsub.address,
  };
  const ended = await new Promise<Readonly<{ code: number; out: string; err: string }>>((resolve) => {
    const args = ['--conditions=source', EXAMPLE];
    execFile(process.execPath, args, { env, timeout: 240_000 }, (error, out, err) => {
      resolve({ code: error === null ? 0 : Number(error.code ?? -1), out, err: problemsIn(err) });
    });
  });
  assert.deepEqual([ended.code, ended.err], [0, '']);
  const once = (library: string): readonly string[] => [
    `${library}: deliveries: handled, duplicate, duplicate`,
    '  entries: 1 of 10 EUR, balance: 10 EUR',
    '  receipts: received: 10 EUR',
  ];
  const lines = ['pg', 'Drizzle', 'Kysely'].flatMap(once);
  assert.deepEqual(ended.out.split('\n'), [...lines, 'left in the outbox: 0', '']);
});
