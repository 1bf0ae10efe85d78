import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertDevStores } from './dev-stores.ts';

const DEV = { LOCAL_STACK_STORES: 'DATABASE_URL=127.0.0.1%3A20001&PGHOST=127.0.0.1' };

test("assertDevStores accepts any database on dev's server, and any URL of an undeclared store", () => {
  const environment = { DATABASE_URL: 'postgres://me@127.0.0.1:20001/test_2', REDIS_URL: 'redis://cache' };
  assert.doesNotThrow(() => assertDevStores({ ...DEV, ...environment }));
  assert.doesNotThrow(() => assertDevStores(environment));
});

test('assertDevStores names a variable that points to another server, without its value', () => {
  for (const [variable, value] of [
    ['DATABASE_URL', 'postgres://me:hunter2@127.0.0.1:5432/shop'],
    ['DATABASE_URL', 'postgres://me:hunter2@/shop?host=/cloudsql/shop'],
    ['PGHOST', 'hunter2.internal'],
  ] as const) {
    assert.throws(
      () => assertDevStores({ ...DEV, [variable]: value }),
      ({ message }: Error) =>
        message.startsWith(`${variable} is not the server`) && !message.includes('hunter2'),
    );
  }
});
