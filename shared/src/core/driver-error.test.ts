/** The errors have the shapes that Drizzle 0.45 and Prisma 7 throw. `npm test -- --job projects` uses the real clients. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { countsAsAttempt } from './errors.ts';

const WRAPPERS: Readonly<Record<string, (code: string) => object>> = {
  Drizzle: (code) => ({ params: [], cause: { code, severity: 'ERROR' } }),
  Prisma: (code) => ({ code: 'P2010', meta: { driverAdapterError: { cause: { originalCode: code } } } }),
};

for (const [orm, wrap] of Object.entries(WRAPPERS)) {
  test(`a lock conflict wrapped by ${orm} does not count as a failed attempt, but a unique violation does`, () => {
    const counted = ['40001', '40P01', '55P03', '23505'].filter((code) => countsAsAttempt(wrap(code)));
    assert.deepEqual(counted, ['23505']);
  });
}
