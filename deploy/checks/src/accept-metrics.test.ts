/** Tests the acceptance run's check of the metrics. Real functions write the lines, and the real filters count them. */
import assert from 'node:assert/strict';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { connect } from '../../../tests/src/acceptance/clients.ts';
import { Deployment } from '../../../tests/src/acceptance/deployment.ts';
import { Google } from '../../../tests/src/acceptance/google.ts';
import { checkMetrics } from '../../../tests/src/acceptance/metrics.ts';
import { WAITS } from '../../../tests/src/acceptance/poll.ts';
import { startAcceptance } from './accept-fixture.ts';
import { deployMetrics } from './accept-metrics-fixture.ts';
import { type Call, notFound, type Reply } from './google/call.ts';
import { createMetricPoints } from './google/metric-points.ts';
import { PROJECT } from './google/projects.ts';
import { type GoogleApis, googleApis } from './google/server.ts';

type Intercept = (call: Call) => Reply | undefined;

const replaceSeries =
  (metric: string, reply: Reply): Intercept =>
  ({ query }) =>
    query.get('filter')?.includes(`_${metric}"`) ? reply : undefined;

/** Starts the functions of the gcloud route. Resolves to a function that runs the check. */
async function startFunctions(t: TestContext) {
  const resources = new AsyncDisposableStack();
  t.after(async () => resources.disposeAsync());
  let intercept: Intercept | undefined;
  const points = createMetricPoints();
  const apis: GoogleApis = await googleApis((call) => intercept?.(call) ?? points(call, apis.resources));
  resources.defer(async () => apis.close());
  t.mock.property(process, 'env', { ...apis.environment, PATH: process.env['PATH'] });
  const { path: folder } = resources.use(await mkdtempDisposable(join(tmpdir(), 'metrics-')));
  const { config } = new Deployment(
    { project: PROJECT, region: 'us-central1', folder, route: 'gcloud' },
    true,
    t.signal,
  );
  const google = new Google(PROJECT);
  const clients = await connect(config, await deployMetrics(google, config), google);
  resources.defer(async () => clients.stack?.close());
  resources.defer(async () => clients.pubsub.close());
  return async (fault: Intercept, waits = { metricsMs: 500, sampleMs: 0 }): Promise<string> => {
    intercept = fault;
    Object.assign(WAITS, waits);
    return checkMetrics(clients, t.signal);
  };
}

test('the check of the metrics', async (t) => {
  const check = await startFunctions(t);

  await t.test('passes if the metrics appear late and miss the first lines', async () => {
    const awaited = new Set(['"duplicate"', '"waitedMs"', '"lateMs"']);
    const appearLate: Intercept = ({ path, body }) => {
      if (awaited.size === 0 || path.endsWith('/dashboards')) return undefined;
      for (const text of awaited) if (JSON.stringify(body).includes(text)) awaited.delete(text);
      return path.endsWith('/timeSeries') ? notFound() : [200, {}];
    };
    assert.match(
      await check(appearLate, { metricsMs: 60_000, sampleMs: 2_000 }),
      /dropped [1-9]\d*, held [1-9]\d*, held_wait [1-9]\d*, lateness [1-9]\d*, Desk's duplicates [1-9]/,
    );
  });

  for (const metric of ['dropped', 'held', 'held_wait', 'lateness']) {
    await t.test(`fails if ${metric} has no point`, async () => {
      const missing = metric === 'dropped' ? "dropped, Desk's duplicates" : metric;
      await assert.rejects(check(replaceSeries(metric, [200, {}])), {
        message: `Waited 0.5 s for a point in: ${missing}.`,
      });
    });
  }

  await t.test('fails if the only point of a metric is zero', async () => {
    const timeSeries = [{ points: [{ value: { int64Value: '0' } }] }];
    await assert.rejects(check(replaceSeries('held', [200, { timeSeries }])), /a point in: held\.$/);
  });

  await t.test('fails if only Desk has no count', async () => {
    const hideMetrics: Intercept = ({ path }) =>
      path.endsWith('/metricDescriptors') ? [200, {}] : undefined;
    await assert.rejects(check(hideMetrics), /a point in: Desk's duplicates\.$/);
  });

  await t.test('fails if the dashboard is missing', async () => {
    await assert.rejects(
      check(() => [200, {}]),
      /No dashboard has a chart of the metric dropped/,
    );
  });
});

const PRELOAD = `
import { skipOtherChecks } from ${JSON.stringify(import.meta.resolve('./accept-metrics-fixture.ts'))};
import { WAITS } from ${JSON.stringify(import.meta.resolve('../../../tests/src/acceptance/poll.ts'))};
Object.assign(WAITS, { metricsMs: 500, sampleMs: 0 });
skipOtherChecks();`;

for (const route of ['terraform', 'gcloud']) {
  test(`a metric without a point fails the acceptance run with ${route}`, async (t) => {
    const { ended } = await startAcceptance(t, {
      args: ['--with', route],
      terraform: '#!/bin/sh\necho Terraform v1.11.4\n',
      gcloud: '#!/bin/sh\nif [ "$1" = version ]; then echo alpha 1; echo beta 1; fi\n',
      preload: `data:text/javascript,${encodeURIComponent(PRELOAD)}`,
      intercept: replaceSeries('lateness', [200, {}]),
    });
    const { code, output, report, created, deleted } = await ended;
    assert.match(report, /metrics \| FAILED \|.* a point in: .*lateness/, output);
    const [steps = ''] = report.split('## Retries');
    assert.deepEqual(steps.match(/\| (FAILED|not run) \|/g), ['| FAILED |'], report);
    assert.deepEqual([code, created.length, deleted], [1, 1, created]);
  });
}
