import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stateApi } from './state-api.ts';

test('a reset waits for earlier loads that are still being parsed, including invalid loads', async () => {
  const done: string[] = [];
  const answer = stateApi({
    state: () => assert.fail(),
    saveAsText: () => assert.fail(),
    load: async () => void done.push('load'),
    reset: async () => void done.push('reset'),
  });
  const post = async (path: string, body: string) =>
    (await answer('POST', path, '', Buffer.from(body)))?.status;
  const statuses = await Promise.all([post('/load', '{}'), post('/load', '{'), post('/reset', '')]);
  assert.deepEqual(statuses, [200, 400, 200]);
  assert.deepEqual(done, ['load', 'reset']);
});
