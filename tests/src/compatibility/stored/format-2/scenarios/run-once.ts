import assert from 'node:assert/strict';
import type { ClaimStore, RunOnceOptions } from 'pubsub-guarantees/dedup';
import { CONSUMER, type Scenario } from '../scenario.ts';

const DONE_KEYS = ['order-17', '12345678901234567', 'orders/größe 1'];

async function createOnce(claims: ClaimStore, options: Partial<RunOnceOptions>) {
  // Earlier releases lack this export.
  const { runOnce } = await import('pubsub-guarantees/dedup');
  return runOnce(claims, { consumer: CONSUMER, ...options });
}

/** Replaces the random owner of each claim, because the test compares the bytes of Redis records. */
function withFixedOwner(claims: ClaimStore): ClaimStore {
  return { ...claims, claim: (request, ...rest) => claims.claim({ ...request, owner: 'owner' }, ...rest) };
}

export const runOnceScenario: Scenario<Readonly<{ claims: ClaimStore }>> = {
  name: 'run-once',
  outcome: 'finished work is skipped, an expired claim is taken over, and a live claim is respected',
  sinceFormat: 7,

  async write({ claims }, { clock, interrupt }) {
    const store = withFixedOwner(claims);
    const once = await createOnce(store, { clock });
    for (const key of DONE_KEYS) await once(key, () => {});
    await interrupt((hang) => once('expired', hang));
    const slow = await createOnce(store, { clock, lease: '1h' });
    await interrupt((hang) => slow('live', hang));
  },

  async resume({ claims }, { clock }) {
    const once = await createOnce(claims, { clock, waitBudget: '0s' });
    const handled: string[] = [];
    const handle = (key: string) => once(key, () => void handled.push(key));
    for (const key of DONE_KEYS) assert.equal(await handle(key), false);
    await assert.rejects(handle('live'), { code: 'IN_PROGRESS_ELSEWHERE' });
    assert.equal(await handle('expired'), true);
    assert.equal(await handle('expired'), false);
    assert.deepEqual(handled, ['expired']);
  },
};
