import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describePostgres } from './url.ts';

test('a database is described by its server and name', () => {
  assert.deepEqual(
    [
      'postgresql://shop:s3cret@db.internal:5432/orders?sslmode=require&password=s3cret',
      'postgresql://shop:s3cret@/orders?host=/cloudsql/shop',
    ].map((url) => describePostgres(url, 'outbox')),
    [
      'Postgres at db.internal:5432/orders, schema outbox',
      'Postgres at /cloudsql/shop/orders, schema outbox',
    ],
  );
});

test('no part of an unescaped password is shown', () => {
  for (const password of ['12/34', '12?34', '12#34', 'ab/cd'])
    assert.equal(
      describePostgres(`postgres://shop:${password}@db/orders`, 'outbox'),
      'Postgres, schema outbox',
    );
});
