/** Tests what happens to the messages of a changed deployment. gcloud-backlog.test.ts tests the gcloud route. */
import assert from 'node:assert/strict';
import { basename } from 'node:path';
import { test, type TestContext } from 'node:test';
import { findBacklogLosses } from '../../../src/deploy/backlog-losses.ts';
import { requireNoLoss } from '../../../src/deploy/loss-refusal.ts';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { subscribeEarly, warnAboutReplacements } from '../../../src/deploy/plan/early-subscriptions.ts';
import { failedPrecondition, failure, notFound } from '../google/call.ts';
import { googleApis } from '../google/server.ts';

const P = 'projects/demo-project';
const ORDERS = `${P}/topics/orders`;
const FILTER = { filter: 'attributes:paid' };
const REPLACEMENT = ['DELETE billing', 'PUT billing'];
const MOVE = ['PUT snapshot of billing', ...REPLACEMENT, 'POST billing:seek', 'DELETE snapshot'];

const replacing = (name: string, edit: object, old: object = {}) => ({
  address: `module.subscribers["${name}"].google_pubsub_subscription.pull["main"]`,
  type: 'google_pubsub_subscription',
  change: {
    actions: ['delete', 'create'],
    before: { name, topic: ORDERS, ...old },
    after: { name, topic: ORDERS, ...edit },
  },
});

async function replace(
  t: TestContext,
  changes: readonly ReturnType<typeof replacing>[],
  intercept?: Parameters<typeof googleApis>[0],
) {
  const apis = await googleApis(intercept);
  t.after(async () => apis.close());
  let waitedSeconds = 0;
  const google = new GoogleProject(
    'demo-project',
    {
      getToken: async () => 'made-up-token',
      customEndpoint: () => apis.environment['GOOGLE_PUBSUB_CUSTOM_ENDPOINT'],
    },
    { sleep: async (ms) => (waitedSeconds += ms / 1_000), log: () => {} },
  );
  for (const name of ['orders', 'payments']) apis.resources.set(`pubsub/${P}/topics/${name}`, {});
  for (const name of ['billing', 'mail'])
    apis.resources.set(`pubsub/${P}/subscriptions/${name}`, { topic: ORDERS });
  const plan = { resource_changes: changes };
  const error = await subscribeEarly(google, plan).then(() => '', String);
  const calls = apis.calls
    .filter(({ method }) => method !== 'GET')
    .map(({ method, path, body: { subscription } }) => {
      const source = typeof subscription === 'string' ? ` of ${basename(subscription)}` : '';
      return `${method} ${path.includes('/snapshots/') ? `snapshot${source}` : basename(path)}`;
    });
  const snapshots = [...apis.resources.keys()].filter((key) => key.includes('/snapshots/'));
  return { error, calls, snapshots, waitedSeconds, warning: warnAboutReplacements(plan).join() };
}

for (const [edit, change] of [
  ['a changed filter', replacing('billing', FILTER)],
  ['removed ordering', replacing('billing', {}, { enable_message_ordering: true })],
] as const) {
  test(`a snapshot moves the backlog after ${edit}`, async (t) => {
    const { calls, snapshots, warning } = await replace(t, [change]);
    assert.deepEqual([calls, snapshots], [MOVE, []]);
    assert.match(warning, /A snapshot moves its backlog/);
  });
}

for (const [reason, edit] of [
  ['its topic changes', { topic: `${P}/topics/payments` }],
  ['it gains message ordering', { enable_message_ordering: true }],
] as const) {
  test(`the plan announces the loss of a subscription's backlog if ${reason}`, async (t) => {
    const { calls, warning } = await replace(t, [replacing('billing', edit)]);
    assert.deepEqual(calls, REPLACEMENT);
    assert.match(warning, new RegExp(`No snapshot can move its backlog, because ${reason}`));
  });
}

test('both snapshots precede the first deletion if two subscribers swap their IDs', async (t) => {
  const swap = [replacing('billing', { name: 'mail' }), replacing('mail', { name: 'billing' })];
  const { calls, snapshots } = await replace(t, swap);
  assert.deepEqual(calls.slice(0, 3), ['PUT snapshot of billing', 'PUT snapshot of mail', 'DELETE mail']);
  assert.deepEqual(snapshots, []);
});

const OUTAGE = failure(503, 'UNAVAILABLE', 'Outage.');
const KEPT = /subscription stays with its backlog.*seek \S+billing --time=/s;
for (const [fault, failedCall, reply, steps, snapshotsLeft, expectedError] of [
  ['a rejected snapshot', /^PUT .*snapshots/, failedPrecondition('Too old.'), 1, 0, KEPT],
  ['an outage of snapshots', /^PUT .*snapshots/, OUTAGE, 1, 0, KEPT],
  ['a seek that never finds its snapshot', /:seek$/, notFound(), 4, 1, /still in its snapshot. Deploy again/],
  ["a failure of the snapshot's deletion", /^DELETE .*snapshots/, OUTAGE, 5, 1, /^$/],
] as const) {
  test(`${fault} deletes no backlog, and takes at most two minutes`, async (t) => {
    const { error, calls, snapshots, waitedSeconds } = await replace(
      t,
      [replacing('billing', FILTER)],
      ({ method, path }) => (failedCall.test(`${method} ${path}`) ? reply : undefined),
    );
    assert.match(error, expectedError);
    assert.deepEqual([[...new Set(calls)], snapshots.length], [MOVE.slice(0, steps), snapshotsLeft]);
    assert.ok(waitedSeconds <= 120, `${waitedSeconds} s`);
  });
}

test('a replacement is refused before any change if the caller may not use snapshots', async (t) => {
  const apis = await googleApis(({ path }) =>
    path.endsWith(':testIamPermissions') ? [200, { permissions: ['pubsub.snapshots.create'] }] : undefined,
  );
  t.after(async () => apis.close());
  const google = new GoogleProject('demo-project', {
    getToken: async () => 'made-up-token',
    customEndpoint: () => apis.environment['GOOGLE_RESOURCE_MANAGER_CUSTOM_ENDPOINT'],
  });
  const { losses } = await findBacklogLosses(google, { moved: ['billing'], discarded: [] });
  assert.throws(() => requireNoLoss(losses, ['billing']), /you lack pubsub.snapshots.delete/);
  assert.deepEqual((await findBacklogLosses(google, { moved: [], discarded: [] })).losses, []);
});

test('the seek is retried until Pub/Sub finds the new subscription', async (t) => {
  let seeks = 0;
  const { snapshots } = await replace(t, [replacing('billing', FILTER)], ({ path }) =>
    path.endsWith(':seek') && ++seeks < 3 ? notFound() : undefined,
  );
  assert.deepEqual([seeks, snapshots], [3, []]);
});

for (const [situation, reply, isRefused] of [
  ['has no sample', [200, {}], false],
  ['is forbidden', failure(403, 'PERMISSION_DENIED', 'Permission denied.'), true],
  ['is not served', notFound(), true],
] as const) {
  test(`a deletion ${isRefused ? 'needs --accept' : 'proceeds'} if the backlog metric ${situation}`, async (t) => {
    const apis = await googleApis(() => reply);
    t.after(async () => apis.close());
    const google = new GoogleProject('demo-project', {
      getToken: async () => 'made-up-token',
      customEndpoint: () => apis.environment['GOOGLE_RESOURCE_MANAGER_CUSTOM_ENDPOINT'],
    });
    const { losses, notes } = await findBacklogLosses(google, { moved: [], discarded: ['billing', 'audit'] });
    if (isRefused)
      assert.throws(() => requireNoLoss(losses, []), /cannot be read.*--accept subscriptions\/billing/s);
    else assert.match(notes.join('\n'), /^Warning: .* for billing, audit, .*$/);
    requireNoLoss(losses, [], isRefused ? ['subscriptions/billing', 'subscriptions/audit'] : []);
  });
}
