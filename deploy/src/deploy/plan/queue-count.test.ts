import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblems, load } from '../../config/config-fixture.ts';
import { checkGcloudSupport } from '../gcloud/gcloud-arguments.ts';
import { requireNoLoss } from '../loss-refusal.ts';
import { findLosses, type Plan } from './plan.ts';

function planOf(
  oldCount: number,
  newCount: number,
  file = '',
  republisher: string | null = 'Cloud Run',
): Plan {
  const { subscribers, functions } = load(file || 'subscribers: { mail: { topic: orders, later: true } }');
  const input = { subscribers, functions, republisher: 'Cloud Run' };
  const topology = {
    address: 'module.guarantees.terraform_data.topology',
    type: 'terraform_data',
    change: { actions: ['update'], before: { input }, after: { input: { ...input, republisher } } },
  };
  const queues = Array.from({ length: Math.max(oldCount, newCount) }, (_, index) => {
    const name = index === 0 ? 'delay' : `delay${index + 1}`;
    const [before = null, after = null] = [oldCount, newCount].map((count) =>
      index < count ? { name } : null,
    );
    return {
      address: `module.guarantees.module.queues[0].google_cloud_tasks_queue.queues["${name}"]`,
      type: 'google_cloud_tasks_queue',
      change: { actions: [after ? (before ? 'no-op' : 'create') : 'delete'], before, after },
    };
  });
  return { resource_changes: [topology, ...queues] };
}

test('deploy rejects fewer queues, even with --retire and even if nothing delays any more', () => {
  for (const plan of [planOf(12, 11), planOf(12, 1), planOf(12, 1, '', null)])
    assert.throws(() => requireNoLoss(findLosses(plan), ['republisher']), /30 days.*queues` at 12/s);
});

test('the republisher can be retired if its queues stay', () => {
  assert.equal(requireNoLoss(findLosses(planOf(3, 3, '', null)), ['republisher']).length, 1);
});

test('adding queues needs --accept, and names only the consumers that may not deduplicate', () => {
  const file = `functions:
  wait: { kind: delay, from: sales, to: due }
  all: { kind: pipeline, from: payments, to: paid }
subscribers:
  mail: { topic: orders, later: true }
  audit: { topic: orders, later: false }
  billing: { topic: orders, later: true, once: true }
  stock: { topic: orders, later: true, inbox: true }`;
  const losses = findLosses(planOf(1, 3, file));
  assert.throws(
    () => requireNoLoss(losses, ['republisher']),
    /twice.*: mail, the consumers of due\.\n.*--accept republisher$/s,
  );
  assert.deepEqual(requireNoLoss(losses, [], ['republisher']), losses);
});

test('a first deployment and an unchanged number of queues need no option', () => {
  assert.deepEqual([planOf(0, 3), planOf(3, 3)].flatMap(findLosses), []);
});

test('the number of queues is an integer from 1 to 99', async () => {
  for (const count of [0, 1.5, 100])
    await assertProblems(`republisher: { queues: ${count} }`, /from 1 to 99/);
});

test('deploy --with gcloud rejects added queues, their instance limit and a queue depth', () => {
  const config = load(`functions: { wait: { kind: delay, from: sales, to: due } }
republisher: { queues: 2, maxInstances: 5 }
alerts: { queueDepth: 5 }`);
  assert.throws(
    () => checkGcloudSupport(config),
    /:2: .*`queues`.*\n.*`maxInstances`.*\n.*:3: .*`queueDepth`/,
  );
});
