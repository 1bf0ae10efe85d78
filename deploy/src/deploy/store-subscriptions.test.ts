import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { GoogleProject } from './google/google-project.ts';
import { deleteStoreSubscriptions, findStoreSubscriptions } from './store-subscriptions.ts';

const ID = 'once-dead-letters-store';
const ACCOUNT = 'desk-push@shop.iam.gserviceaccount.com';

type Sample = Readonly<{ count: number; ageMs: number }> | Error | undefined;

/** Returns the subscriptions and accounts that are deleted if Cloud Monitoring returns these samples, and then repeats the last. */
async function listDeleted(...samples: Sample[]): Promise<readonly string[]> {
  const list = async () => {
    const sample = samples.length > 1 ? samples.shift() : samples[0];
    if (sample instanceof Error) throw sample;
    if (sample === undefined) return [];
    const interval = { endTime: new Date(Date.now() - sample.ageMs).toISOString() };
    const points = [{ interval, value: { int64Value: String(sample.count) } }];
    return [{ resource: { labels: { subscription_id: ID } }, points }];
  };
  const deleted: string[] = [];
  const google = { id: 'shop', list } as unknown as GoogleProject;
  const remove = async (name: string) => deleted.push(name);
  await deleteStoreSubscriptions(
    google,
    { ids: [ID], accounts: [ACCOUNT] },
    { deleteSubscription: remove, deleteAccount: remove },
    async () => undefined,
  );
  return deleted;
}

const OLD_AND_EMPTY = { count: 0, ageMs: 120_000 };

test('deletes a subscription and then its account after a new sample shows that it is empty', async () => {
  assert.deepEqual(await listDeleted({ count: 3, ageMs: 120_000 }, { count: 0, ageMs: 0 }), [ID, ACCOUNT]);
});

for (const [title, samples] of Object.entries<Sample[]>({
  'a dead letter has arrived since the last sample': [OLD_AND_EMPTY, { count: 1, ageMs: 0 }],
  'no new sample appears': [OLD_AND_EMPTY],
  'it has no sample': [undefined],
  'its backlog cannot be read': [new Error('Permission denied.')],
})) {
  test(`keeps a subscription and its account if ${title}`, async () =>
    assert.deepEqual(await listDeleted(...samples), []));
}

const pushedAs = (id: string, account: string) => ({
  name: `projects/shop/subscriptions/${id}`,
  pushConfig: { oidcToken: { serviceAccountEmail: `${account}@shop.iam.gserviceaccount.com` } },
});

test('finds the push account only if no other subscription uses it', () => {
  const findAccounts = (otherAccount: string) =>
    findStoreSubscriptions([pushedAs(ID, 'desk-push'), pushedAs('own', otherAccount)], ['once-dead-letters'])
      .accounts;
  assert.deepEqual([findAccounts('archive'), findAccounts('desk-push')], [[ACCOUNT], []]);
});

test("finds only this deployment's subscriptions that push as Desk's account", () => {
  const subscriptions = [
    pushedAs(ID, 'desk-billing-push'),
    pushedAs('own-dead-letters-store', 'archive'),
    pushedAs('other-dead-letters-store', 'desk-push'),
  ];
  assert.deepEqual(findStoreSubscriptions(subscriptions, ['once-dead-letters', 'own-dead-letters']).ids, [
    ID,
  ]);
});
