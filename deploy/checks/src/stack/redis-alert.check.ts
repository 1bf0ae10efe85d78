/** Plans the alert on the memory of a created Redis, with Google's provider. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { opens } from '../evaluate-alert.ts';
import { needsProvider } from '../google/server.ts';
import { outputOf } from '../plans.ts';
import { terraform } from '../terraform.ts';
import { initRoot, planStack } from './root.ts';

const CONFIG = `project: demo-project
region: europe-west1
deployment: shop
functions: { once: { kind: dedup, from: sales, to: unique, store: redis } }
stores: { redis: { create: true }, network: shop }
`;

test(
  'an alert opens if a node of the created Redis is over 80% full for five minutes',
  needsProvider,
  async (t) => {
    const there = (await terraform())!;
    t.after(() => there.close());
    outputOf(await initRoot(there));
    const { resources } = await planStack(there, CONFIG);
    const name = resources.find(({ type }) => type === 'google_redis_instance')!.values['name'] as string;
    const policy = resources.find(({ address }) => address.includes('.redis_memory['))!.values;
    const opensAt = (id: string, ratio: number, minutes: number): boolean =>
      opens(
        policy,
        ['node-0', 'node-1'].map((node) => ({
          metric: 'redis.googleapis.com/stats/memory/usage_ratio',
          resource: 'redis_instance',
          labels: { 'resource.labels.instance_id': id, 'resource.labels.node_id': node },
          points: Array<number>(minutes).fill(ratio),
        })),
      );
    assert.ok(opensAt(name, 0.81, 5));
    assert.ok(opensAt(`projects/demo-project/locations/europe-west1/instances/${name}`, 0.81, 5));
    assert.ok(!opensAt(name, 0.8, 5));
    assert.ok(!opensAt(name, 0.81, 4));
    assert.ok(!opensAt(`other-${name}`, 0.81, 5));
    assert.match(JSON.stringify(policy), /memoryGb.*drops connections/);
  },
);
