import assert from 'node:assert/strict';
import { test } from 'node:test';
import { request } from '../contracts/dedup/store.ts';
import { memoryClaims } from './memory.ts';
import { claimsUntilCutoff } from './until-cutoff.ts';

test('the cutoff ends a running call, and later calls are not sent', async () => {
  const cutoff = new AbortController();
  const silentStore = { ...memoryClaims(), complete: () => new Promise(() => {}), release: assert.fail };
  const claims = claimsUntilCutoff(silentStore, cutoff.signal);
  const { held } = await claims.claim(request());
  const completion = claims.complete(held);
  cutoff.abort();
  await assert.rejects(completion, { code: 'STORE_UNAVAILABLE' });
  await assert.rejects(claims.release(held), { code: 'STORE_UNAVAILABLE' });
  await assert.rejects(claims.lists.claim([request()]), { code: 'STORE_UNAVAILABLE' });
  await assert.rejects(claims.lists.complete([held]), { code: 'STORE_UNAVAILABLE' });
});
