/**
 * Tests the packed library with six ORMs, a real Postgres and the Pub/Sub emulator. The test cases are in
 * examples/projects/orms/verify.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { postgresBinaries, startPostgres, startPubsub, systemClock } from 'pubsub-guarantees-emulator';
import { installProject, run } from './project.ts';

const CLIENTS = ['prisma', 'drizzle', 'drizzle-unguarded', 'kysely', 'knex', 'typeorm', 'postgres-js'];
const [binaries] = postgresBinaries();

// Point Prisma's schema engine path at any existing file, so that Prisma does not download the engine. `prisma
// generate` does not use it.
const PRISMA_OFFLINE = { CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: process.execPath };

test('the packed library works with each ORM', {
  skip: binaries === undefined && 'no postgres on this machine',
}, async (t) => {
  assert.ok(binaries !== undefined);
  const folder = await installProject(t, 'orms');
  if (folder === undefined) return;
  await run(folder, 'npm', ['run', 'build'], PRISMA_OFFLINE);

  // `TEST_ORMS=prisma,knex` selects clients.
  for (const name of process.env['TEST_ORMS']?.split(',') ?? CLIENTS) {
    await t.test(name, async (each) => {
      const postgres = await startPostgres(binaries);
      each.after(() => postgres.close());
      const pubsub = await startPubsub({ clock: systemClock() });
      each.after(() => pubsub.close());
      const { user, host, port, database } = postgres.config;
      const output = await run(folder, process.execPath, ['--test-reporter=tap', 'verify/run.ts', name], {
        DATABASE_URL: `postgres://${user}@${host}:${port}/${database}`,
        GOOGLE_CLOUD_PROJECT: 'shop',
        PUBSUB_EMULATOR_HOST: pubsub.address,
      });
      assert.match(output, /^ok \d+ - the inbox .* killed with SIGKILL$/m);
      each.diagnostic(output.match(/(?<=^# )(?:pass \d+|\d+ of .*)/gm)?.join('; ') ?? '');
    });
  }
});
