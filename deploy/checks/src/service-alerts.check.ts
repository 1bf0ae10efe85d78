/** Plans the monitoring module's alerts for services, with Google's provider. */
import assert from 'node:assert/strict';
import { before, describe, test } from 'node:test';
import { at, text } from './facts/values.ts';
import { passesLogFilter } from './filters.ts';
import { needsProvider } from './google/server.ts';
import { planMonitoring } from './handler-alert.ts';
import type { Planned } from './planned-resources.ts';
import { terraform } from './terraform.ts';

const NAMES = Array.from({ length: 50 }, (_, index) => `all-my-receipts-${1000 + index}`);
const MONITORING = {
  subscribers: {
    ...Object.fromEntries(
      NAMES.map((name) => [name, { subscription: name, return_subscription: `${name}-return` }]),
    ),
    adopted: { subscription: 'Orders+v1.2', return_subscription: 'adopted-return' },
  },
  services: { large: NAMES, small: ['adopted'] },
  worker_pools: ['relay'],
};

describe('the alerts of services', needsProvider, () => {
  let resources: readonly Planned[] = [];
  const filtersOf = (addressPart: string, kind: string): readonly string[] =>
    resources
      .filter(({ address }) => address.includes(addressPart))
      .map(({ values }) => text(at(values, 'conditions', kind, 'filter')));

  before(async () => {
    const there = (await terraform())!;
    try {
      resources = await planMonitoring(there, { monitoring: MONITORING });
    } finally {
      await there.close();
    }
  });

  test("a large service's filters fit the limit, and name each subscription once", () => {
    const filters = filtersOf('.pushes["large', 'condition_threshold');
    for (const { length } of filters) assert.ok(length <= 2_048, `${length} characters`);
    assert.deepEqual(
      filters.flatMap((filter) => /full_match\("(.*?)"/.exec(filter)![1]!.split('|')).toSorted(),
      NAMES.flatMap((name) => [name, `${name}-return`]),
    );
  });

  test("a dot or a plus sign in a subscription's ID matches only itself", () => {
    const [filter = ''] = filtersOf('.pushes["small', 'condition_threshold');
    assert.ok(filter.includes('"Orders[+]v1[.]2|adopted-return"'), filter);
  });

  test("a service's first alert for pushes has the service's name as its key", () => {
    const keys = resources.flatMap(({ address }) => /\.pushes\["(.*)"\]/.exec(address)?.[1] ?? []);
    assert.deepEqual(keys.toSorted(), ['large', 'large (2)', 'small']);
  });

  test("a worker pool's alert matches its crashes, but not a shutdown or another pool", () => {
    const [filter = ''] = filtersOf('.crashes["relay"]', 'condition_matched_log');
    const matches = (textPayload: string, pool = 'relay'): boolean =>
      passesLogFilter(filter, {
        resource: { type: 'cloud_run_worker_pool', labels: { worker_pool_name: pool } },
        textPayload,
      });
    const crashes = [
      'Container called exit(1).',
      'Container terminated on signal 9.',
      'Memory limit of 512 MiB exceeded',
    ];
    const others = [
      'Container called exit(0).',
      'Container called exit(143).',
      'Container terminated on signal 15.',
      'ready',
    ];
    assert.deepEqual(
      [...crashes, ...others].filter((line) => matches(line)),
      crashes,
    );
    assert.ok(!matches('Container called exit(1).', 'other'));
  });
});
