/** Tests the log-based metrics that cannot be deleted. log-metrics.check.ts runs the whole command. */
import assert from 'node:assert/strict';
import { basename } from 'node:path';
import { test, type TestContext } from 'node:test';
import { GoogleProject } from '../../../src/deploy/google/google-project.ts';
import { deleteRetiredMetrics, findKeptMetrics } from '../../../src/deploy/terraform/kept-metrics.ts';
import { failedPrecondition, failure, type Reply } from '../google/call.ts';
import { googleApis } from '../google/server.ts';

const METRICS = ['dropped', 'held', 'held_wait', 'subscribers'];
const IN_USE = failedPrecondition('That metric is still used in an alerting policy.');
const DENIED = failure(403, 'PERMISSION_DENIED', 'Permission denied.');

const keyOf = (name: string) => `logging/projects/demo-project/metrics/${name}`;
const addressOf = (name: string) =>
  `module.monitoring.google_logging_metric.${name === 'subscribers' ? 'handlers[0]' : `dashboard["${name}"]`}`;
const planOf = (actions: Record<string, string>) => ({
  resource_changes: Object.entries(actions).map(([name, action]) => ({
    address: addressOf(name),
    type: 'google_logging_metric',
    change: { actions: [action], [action === 'create' ? 'after' : 'before']: { name } },
  })),
});

const ALERT = 'projects/demo-project/alertPolicies/7';
const ALERT_KEY = `monitoring/${ALERT}`;

/** `errors` has the reply to every call for a metric or an alert, by its ID. */
async function projectWith(t: TestContext, errors: Record<string, Reply> = {}) {
  const apis = await googleApis(({ path }) =>
    basename(path) === 'subscribers' && apis.resources.has(ALERT_KEY) ? IN_USE : errors[basename(path)],
  );
  t.after(async () => apis.close());
  for (const name of METRICS) apis.resources.set(keyOf(name), { name });
  const google = new GoogleProject(
    'demo-project',
    {
      getToken: async () => 'made-up-token',
      customEndpoint: (api) => apis.environment[`GOOGLE_${api.toUpperCase()}_CUSTOM_ENDPOINT`],
    },
    { sleep: async () => {}, log: () => {} },
  );
  const warnings: string[] = [];
  const write = process.stdout.write.bind(process.stdout);
  t.mock.method(process.stdout, 'write', (text, ...rest) =>
    String(text).startsWith('Warning: ') ? warnings.push(text) > 0 : write(text, ...rest),
  );
  async function release(actions: Record<string, string>, { hasOwnAlert = false } = {}) {
    let forgotten: string[] = [];
    const forget = async (matches) => {
      forgotten = METRICS.filter((name) => matches(addressOf(name)));
    };
    const plan = planOf(actions);
    if (hasOwnAlert) {
      apis.resources.set(ALERT_KEY, { name: ALERT });
      plan.resource_changes.push({
        address: 'module.monitoring.google_monitoring_alert_policy.handlers[0]',
        type: 'google_monitoring_alert_policy',
        change: { actions: ['delete'], before: { name: ALERT } },
      });
    }
    const isPlanStale = await deleteRetiredMetrics(google, { forget }, plan);
    return { isPlanStale, forgotten, left: METRICS.filter((name) => apis.resources.has(keyOf(name))) };
  }
  return { google, warnings, release };
}

test('a release deletes only its retired metrics, and needs no new plan', async (t) => {
  const { release, warnings } = await projectWith(t);
  assert.deepEqual(await release({ dropped: 'update', held: 'delete', missing: 'delete' }), {
    isPlanStale: false,
    forgotten: [],
    left: ['dropped', 'held_wait', 'subscribers'],
  });
  assert.deepEqual(warnings, []);
});

for (const [name, cause, reply] of [
  ['held', 'alerting policy', IN_USE],
  ['subscribers', 'alerting policy', IN_USE],
  ['held', 'Permission denied', DENIED],
  ['held', 'unavailable', failure(503, 'UNAVAILABLE', 'The service is unavailable.')],
] as const) {
  test(`the metric ${name} leaves the state with a warning after the error "${cause}"`, async (t) => {
    const { release, warnings } = await projectWith(t, { [name]: reply });
    const result = await release(Object.fromEntries(METRICS.map((each) => [each, 'delete'])));
    assert.deepEqual(result, { isPlanStale: true, forgotten: [name], left: [name] });
    assert.match(warnings.join(), new RegExp(`metric ${name} was not deleted.*${cause}`));
  });
}

test('a metric is deleted without a warning if the release deletes its only alert', async (t) => {
  const { release, warnings } = await projectWith(t);
  const { left } = await release({ subscribers: 'delete' }, { hasOwnAlert: true });
  assert.deepEqual({ left, warnings }, { left: ['dropped', 'held', 'held_wait'], warnings: [] });
});

test("a metric stays in the state while the deployment's own alert cannot be deleted", async (t) => {
  const { release } = await projectWith(t, { [basename(ALERT)]: DENIED });
  assert.deepEqual(await release({ subscribers: 'delete' }, { hasOwnAlert: true }), {
    isPlanStale: false,
    forgotten: [],
    left: METRICS,
  });
});

test('a metric that the plan creates is imported only if it exists and can be read', async (t) => {
  const { google } = await projectWith(t, { held: DENIED });
  const plan = planOf({
    dropped: 'create',
    subscribers: 'create',
    held: 'create',
    missing: 'create',
    held_wait: 'update',
  });
  assert.deepEqual(await findKeptMetrics(google, plan), [
    { address: addressOf('dropped'), id: 'demo-project dropped' },
    { address: addressOf('subscribers'), id: 'demo-project subscribers' },
  ]);
});
