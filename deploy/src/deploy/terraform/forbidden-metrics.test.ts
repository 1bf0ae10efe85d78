/** Tests which metrics `deploy` leaves out. deploy/checks/src/log-metrics.check.ts runs the whole command. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { skipForbiddenMetrics } from './forbidden-metrics.ts';

const addressOf = (key) => `module.stack.module.monitoring[0].google_logging_metric.dashboard["${key}"]`;
const PLAN = {
  resource_changes: Object.entries({ dropped: 'update', lateness: 'create', held: 'delete' }).map(
    ([key, action]) => ({
      address: addressOf(key),
      type: 'google_logging_metric',
      change: { actions: [action], before: { name: key } },
    }),
  ),
};

for (const [lacking, expected] of [
  ['nothing', { skipped: undefined, isUpdated: true }],
  ['create', { skipped: '["lateness"]', isUpdated: true }],
  ['update', { skipped: '["lateness"]', isUpdated: false }],
  ['delete', { skipped: '["lateness"]', isUpdated: true }],
] as const) {
  test(`a caller who lacks "${lacking}" for log-based metrics gets no change that would fail`, async () => {
    using modules = mkdtempDisposableSync(join(tmpdir(), 'metrics-'));
    mkdirSync(join(modules.path, 'monitoring'));
    const request = async (_method, _api, _path, { permissions }) => ({
      permissions: permissions.filter((each) => !each.endsWith(lacking)),
    });
    const google = { id: 'shop', forOptionalCalls: () => ({ request }) };

    assert.equal(await skipForbiddenMetrics(google, modules.path, PLAN), lacking !== 'nothing');
    const file = join(modules.path, 'monitoring/metrics_override.tf');
    const override = existsSync(file) ? readFileSync(file, 'utf8') : '';
    const skipped = /!contains\((.*), key\)/.exec(override)?.[1];
    assert.deepEqual({ skipped, isUpdated: !override.includes('ignore_changes = all') }, expected);
  });
}
