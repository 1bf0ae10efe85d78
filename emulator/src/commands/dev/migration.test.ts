/** Tests `stores.postgres.migrate` under `dev` and `startProject`, with a real Postgres. */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { libraryCommand } from '../../../../deploy/src/assets.ts';
import { postgresBinaries } from '../../postgres/postgres-server.ts';
import { startProject } from '../../project/start-project.ts';
import { outputReader, project, save } from './fixture.ts';

const skip = postgresBinaries().length === 0 && 'needs Postgres on this machine';
const CONFIG = `stores: { postgres: { migrate: node migrate.mjs } }
services: { worker: { command: node worker.mjs, alwaysOn: true } }
`;

const program = (sql: string): string => `
import pg from ${JSON.stringify(createRequire(libraryCommand()).resolve('pg'))};
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL });
console.log('rows:', (await pool.query(${JSON.stringify(sql)})).rowCount);
await pool.end();`;

test("dev migrates after the toolkit's tables and before the services, also on a reload", {
  skip,
}, async (t) => {
  const shop = project(t, CONFIG, {
    'migrate.mjs': program('create table orders as select v from claims.claim_version limit 1'),
    'worker.mjs': program('select from orders'),
  });
  const next = outputReader(shop.dev());
  await next(/worker +rows: 1/);
  save(shop.path('pubsub-guarantees.yaml'), `${CONFIG}\n`);
  await next(/migrate +error: relation "orders" already exists[^]*The reload did not finish/);
  save(shop.path('migrate.mjs'), program('insert into orders values (2)'));
  save(shop.path('pubsub-guarantees.yaml'), CONFIG);
  await next(/worker +rows: 2/);
});

test('startProject rejects with the output of a failed migration', { skip }, async (t) => {
  const shop = project(t, CONFIG, { 'migrate.mjs': program('select from absent') });
  await assert.rejects(
    startProject({ config: shop.path('pubsub-guarantees.yaml') }),
    /yaml:1: the migration "node migrate.mjs" exited with code 1\.[^]*relation "absent" does not exist/,
  );
});

test("the migration gets the local database under each of the hosted database's names, also on a reload", {
  skip,
}, async (t) => {
  const hosted = 'postgresql://shop:secret@127.0.0.1:1/shop';
  const shop = project(t, 'stores: { postgres: { migrate: node --env-file=.env migrate.mjs } }\n', {
    '.env': `DATABASE_URL=${hosted}\nDIRECT_URL=${hosted}\n`,
    'migrate.mjs': `const { DATABASE_URL, DIRECT_URL, ADMIN_URL } = process.env;
      console.log('local:', DIRECT_URL === DATABASE_URL, ADMIN_URL === DATABASE_URL);`,
  });
  const next = outputReader(shop.dev());
  await next(/migrate +local: true false[^]*Press Ctrl-C/);
  appendFileSync(shop.path('.env'), `ADMIN_URL=${hosted}\n`);
  appendFileSync(shop.path('pubsub-guarantees.yaml'), '\n');
  await next(/migrate +local: true true/);
});
