/** Runs the migration process of the shop's archive with Bash, as Google's image does, against a real Postgres. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { CONFIG_FILE, loadConfig } from '../../config/index.ts';
import { startDatabase } from '../../../../emulator/src/postgres/jobs-database.ts';
import { postgresBinaries } from '../../../../emulator/src/postgres/postgres-server.ts';
import { folder } from '../../../../emulator/src/stack/cli-fixture.ts';
import { packProject } from './index.ts';

const ROOT = join(import.meta.dirname, '../../../..');
const hasTools = postgresBinaries().length > 0 && spawnSync('pg_dump', ['--version']).status === 0;

test("the shop's archive creates all tables, and a second run changes nothing", {
  skip: !hasTools && 'needs Postgres and pg_dump',
}, async (t) => {
  const path = folder(t);
  cpSync(join(ROOT, 'examples/projects/shop'), path('shop'), { recursive: true });
  writeFileSync(path('shop/package-lock.json'), '{ "packages": { "node_modules/pubsub-guarantees": {} } }');
  const packed = await packProject(loadConfig(path(`shop/${CONFIG_FILE}`)));
  const cwd = path('image');
  mkdirSync(cwd);
  execFileSync('tar', ['-xzf', '-'], { cwd, input: packed?.archive });
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'));
  const [, script = ''] =
    /^pubsub_guarantees_migrate: (.+)$/m.exec(readFileSync(join(cwd, 'Procfile'), 'utf8')) ?? [];
  const { url, close } = await startDatabase('The test', false);
  t.after(close);
  const migrateAndDump = (): string => {
    execFileSync('bash', ['--norc', '-c', script], {
      cwd,
      env: { PATH: process.env['PATH'], DATABASE_URL: url },
    });
    return execFileSync('pg_dump', [url], { encoding: 'utf8' }).replaceAll(/^\\(?:un)?restrict .*$/gm, '');
  };

  const dump = migrateAndDump();
  for (const name of [
    'public.products',
    'public.orders',
    'public.invoices',
    'jobs.',
    'outbox.',
    'inbox.',
    'sagas.',
    'claims.',
  ])
    assert.ok(dump.includes(`CREATE TABLE ${name}`), name);
  assert.equal(migrateAndDump(), dump);
});
