import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from 'pubsub-guarantees';
import type { Desk } from 'pubsub-guarantees/desk';
import { operatorApp } from './app.ts';
import { menuCounts } from './menu-counts.ts';

/** Returns the redirect target of the Runs menu entry in a deployment without functions. */
async function openRuns(orchestrators: readonly object[], jobs: Desk['jobs']): Promise<string | null> {
  const desk = {
    description: { functions: [], orchestrators },
    records: {},
    clock: systemClock(),
    publisher: { publish: () => assert.fail('The redirect must not publish.') },
    sagasOf: () => ({ read: async () => undefined, list: async () => ({ items: [] }) }),
    jobs,
  } as unknown as Desk;
  const app = operatorApp({
    desk: async () => desk,
    identify: () => ({ name: 'viewer', how: 'test', role: 'viewer' }),
    frame: () => ({ brand: 'shop' }),
    counts: menuCounts(async () => ({}), 0),
  });
  // `/desk/runs` also redirects to the Sagas page if the saga store is unreadable. This request rules out that cause.
  const sagas = await app.request('/desk/api/v1/sagas/list');
  assert.equal(sagas.status, 200, await sagas.text());
  const response = await app.request('/desk/runs');
  assert.equal(response.status, 302);
  return response.headers.get('location');
}

const jobs: Desk['jobs'] = () => assert.fail('The redirect must not open the job database.');

test('the Runs menu entry opens the Jobs page if there is a job database and no saga orchestrator', async () => {
  assert.equal(await openRuns([], jobs), '/desk/jobs/list');
});

test('the Runs menu entry opens the Sagas page if there is a saga orchestrator or no job database', async () => {
  assert.equal(await openRuns([{ consumer: 'orders', topic: 'orders' }], jobs), '/desk/sagas/list?state=all');
  assert.equal(await openRuns([], undefined), '/desk/sagas/list?state=all');
});

test('an empty export with a blind spot shows the warning instead of a file', async () => {
  const desk = {
    description: { functions: [], orchestrators: [] },
    records: { list: async () => ({ items: [] }) },
    clock: systemClock(),
  } as unknown as Desk;
  const app = operatorApp({
    desk: async () => desk,
    identify: () => ({ name: 'reader', how: 'test', role: 'reader' }),
    frame: () => ({ brand: 'shop' }),
    counts: menuCounts(async () => ({}), 0),
  });
  const download = (query: string) => app.request(`/desk/dead-letters/export?${query}`);
  assert.ok((await download('key=a')).headers.has('content-disposition'));
  assert.match(await (await download('consumer=shpo')).text(), /no function or subscriber named/);
});
