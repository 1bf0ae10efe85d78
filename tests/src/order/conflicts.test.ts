/** Tests that congestion control learns of each way in which Firestore reports a conflict, and delays the loser. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sleep } from '#shared/core/clock.ts';
import { storeUnavailable } from '#shared/core/errors.ts';
import { type Admission, withAdmission } from '#shared/firestore/admission.ts';
import { toStoreUnavailableError } from '#shared/firestore/errors.ts';
import { bench, kindOf } from './bench.ts';
import type { Store } from './faulty-store.ts';

type Write = 'commit' | 'transact';
type Result = 'rejected' | 'aborted' | 'rerun' | 'unavailable';

const CALL_MS = 2_000;
const serverError = (code: number): Error => toStoreUnavailableError(Object.assign(new Error(), { code }));

/** Holds a message while its writes have these results, in order. Returns the duration of each recorded conflict. */
async function conflictsOf(script: readonly (readonly [Write, Result])[]): Promise<number[]> {
  const { clock, worker } = bench({ lease: '60s' });
  void worker({ handler: () => new Promise(() => {}) }).deliver(1);
  await clock.advance(100);
  const [remaining, durationsMs] = [[...script], [] as number[]];
  const nextResult = async (write: Write): Promise<Result | undefined> => {
    const result = remaining[0]?.[0] === write ? remaining.shift()?.[1] : undefined;
    if (result !== undefined) await sleep(clock, CALL_MS);
    if (result === 'aborted' || result === 'unavailable') throw serverError(result === 'aborted' ? 10 : 14);
    return result;
  };
  const admission = {
    admit: async () => {},
    isSlow: () => false,
    isCutOff: () => false,
    recordConflict: (durationMs: number) => void durationsMs.push(durationMs),
  };
  const wrap = (store: Store): Store =>
    withAdmission<Store>(admission, {
      ...store,
      async commit(...args) {
        if (await nextResult('commit')) await worker().deliver(10 + remaining.length);
        return store.commit(...args);
      },
      transact: (ref, work) =>
        store.transact(ref, async (transaction) => {
          const result = await work(transaction);
          return (await nextResult('transact')) ? work(transaction) : result;
        }),
    });
  assert.equal(kindOf(await clock.until(worker({ wrap }).deliver(3))), 'ack held');
  assert.deepEqual(remaining, [], 'every scripted write must be sent');
  return durationsMs;
}

const REJECTED = ['commit', 'rejected'] as const;

for (const [name, script] of [
  ['a rejected commit', [REJECTED]],
  ['an aborted commit', [['commit', 'aborted']]],
  ['an aborted transaction', [REJECTED, REJECTED, ['transact', 'aborted']]],
  ['a rerun of a transaction', [REJECTED, REJECTED, ['transact', 'rerun']]],
] as const) {
  test(`${name} counts as a conflict`, async () => {
    assert.deepEqual(await conflictsOf(script), Array(script.length).fill(CALL_MS));
  });
}

test('an unavailable store does not count as a conflict', async () => {
  assert.deepEqual(await conflictsOf([['commit', 'unavailable']]), []);
});

/** The worker's first write loses to a rival. From then on, only exempt work is admitted. */
function losingInOverload() {
  const { clock, worker } = bench();
  let hasLost = false;
  const admission: Admission = {
    async admit(_context, isExempt) {
      if (!hasLost || isExempt?.()) return;
      await sleep(clock, 10_000);
      if (!isExempt?.()) throw storeUnavailable('Not admitted.');
    },
    isSlow: () => false,
    isCutOff: () => false,
    recordConflict: () => void (hasLost = true),
  };
  const wrap = (store: Store): Store =>
    withAdmission<Store>(admission, {
      ...store,
      async commit(...args) {
        if (!hasLost) await worker().deliver(10);
        return store.commit(...args);
      },
    });
  return { clock, loser: worker({ wrap }) };
}

test('a message whose write has lost is nacked if it is not admitted again', async () => {
  const { clock, loser } = losingInOverload();
  assert.equal(kindOf(await clock.until(loser.deliver(3))), 'retry STORE_UNAVAILABLE');
});

test('messages that share a lost write need no further admission', async () => {
  const { clock, loser } = losingInOverload();
  const outcomes = await clock.until(Promise.all([loser.deliver(3), loser.deliver(4)]));
  assert.deepEqual(outcomes.map(kindOf), ['ack held', 'ack held']);
});
