import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Pool } from 'pg';
import { guarantees } from 'pubsub-guarantees/app';
import { postgresBinaries, startProject, until } from 'pubsub-guarantees-emulator';
import { blocksRunBy } from '../code-blocks.ts';
import { startExports } from './concurrency-per-key.ts';

const skip = postgresBinaries().length === 0 && 'Postgres is not installed';

test('an account runs two exports at once, each once, and does not hold up another account', {
  skip,
}, async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'recipe-'));
  const config = join(folder, 'pubsub-guarantees.yaml');
  await writeFile(config, blocksRunBy('docs/recipes/concurrency-per-key.md', import.meta.url).join(''));
  const project = await startProject({ config });
  const postgres = new Pool({ connectionString: process.env['DATABASE_URL'] });
  const app = guarantees({ postgres });
  t.after(async () => {
    await app.close();
    await postgres.end();
    await project.close();
    await rm(folder, { recursive: true });
  });
  const started: string[] = [];
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  startExports(app, ({ id }) => (started.push(id), released));

  for (const id of ['a1', 'a1', 'a2', 'a3', 'a4'])
    await app.publish('export-requests', { id, accountId: 'a' });
  await until(async () => (await postgres.query('select from jobs.job')).rowCount === 4);
  await app.publish('export-requests', { id: 'b1', accountId: 'b' });
  await until(() => started.includes('b1') && started.length >= 3);
  assert.equal(started.length, 3);
  release();
  await project.idle();
  assert.deepEqual(started.toSorted(), ['a1', 'a2', 'a3', 'a4', 'b1']);
});
