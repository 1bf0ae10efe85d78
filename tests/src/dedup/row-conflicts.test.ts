/** Tests the claim protocol for SQL rows when a statement loses against a concurrent statement. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { claimed, request } from '#shared/contracts/dedup/store.ts';
import { TransientError } from '#shared/core/errors.ts';
import { ROW_VERSION, rowClaims } from '#shared/dedup/row-claims.ts';
import { virtualClock } from '#shared/testing/virtual-clock.ts';
import { modelRows } from './row-model.ts';

const clock = virtualClock();

test('a claim that loses the race for a free or expired row tries three times, and is never a duplicate', async () => {
  for (const [state, leftMs] of [
    ['free', 1_000],
    ['done', 0],
    ['claimed', 0],
  ] as const) {
    const seen = { ...request(), version: ROW_VERSION, token: '1', state, leftMs };
    const claimAfter = (losses: number) => {
      let calls = 0;
      const take = async () => ((calls += 1) <= losses ? { seen } : { token: '2' });
      return rowClaims({ ...modelRows(clock), take }, clock, 5_000).claim(request());
    };
    assert.equal((await claimAfter(2)).kind, 'claimed', state);
    assert.deepEqual(await claimAfter(3), { kind: 'inProgress', remainingMs: 0 }, state);
  }
});

test('a completion is retried after two rollbacks, and fails after the third', async () => {
  const completeAfter = async (rollbacks: number) => {
    let calls = 0;
    const finish = async () => {
      if ((calls += 1) <= rollbacks) throw new TransientError('TRANSACTION_CONTENTION', 'rolled back');
      return true;
    };
    const store = rowClaims({ ...modelRows(clock), finish }, clock, 5_000);
    return store.complete((await claimed(store, request())).held);
  };
  assert.equal(await completeAfter(2), 'completed');
  await assert.rejects(completeAfter(3), { code: 'STORE_UNAVAILABLE' });
});
