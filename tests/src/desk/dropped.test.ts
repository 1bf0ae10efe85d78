/** Desk's counts of dropped messages on Google Cloud, with simulated responses of Cloud Monitoring. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Desk } from '#shared/desk/core/desk.ts';
import type { Traffic } from '#shared/desk/core/traffic.ts';
import { googleCloud } from '#shared/desk/diagnosis/rest-cloud.ts';
import { perform } from '#shared/desk/perform.ts';
import { deskWorld, EDITOR } from '#shared/fixtures/desk-world.ts';
import { assertDescribed, type Exchange, NO_DOCUMENTS } from './discovery.ts';
import { deploymentAfter, NOW } from './google-responses.ts';

const PREFIX = 'logging.googleapis.com/user/';
const GCLOUD = 'pubsub_guarantees_dropped';
const TERRAFORM = 'shop_guarantees_dropped_0a1b2c';

/** `counts` is keyed by the age in minutes. A minute without a log line has no point. */
const series = (reason: string, counts: Record<number, number>, name = 'orders', location = 'us-west1') => ({
  metric: { labels: { reason } },
  resource: { type: 'cloud_run_revision', labels: { service_name: name, location } },
  points: Object.entries(counts).map(([age, count]) => ({
    interval: { endTime: new Date(NOW - Number(age) * 60_000).toISOString() },
    value: { int64Value: String(count) },
  })),
});

/** A number stands for the HTTP status of a failed read. */
type Metrics = Readonly<Record<string, readonly object[] | number>> | number;

function respond(metrics: Metrics, { pathname, searchParams }: URL): object | number {
  if (typeof metrics === 'number') return metrics;
  const types = Object.keys(metrics).map((name) => ({ type: PREFIX + name }));
  if (pathname.endsWith('/metricDescriptors')) return types.length === 0 ? {} : { metricDescriptors: types };
  const found = metrics[/user\/(\w+)"/.exec(searchParams.get('filter')!)![1]!]!;
  return typeof found === 'number' ? found : found.length === 0 ? {} : { timeSeries: found };
}

async function readPages(metrics: Metrics, trafficInput: object = {}) {
  const exchanges: Exchange[] = [];
  const { dropped } = googleCloud(async (url, { method }) => {
    const answer = respond(metrics, new URL(url));
    if (typeof answer === 'number') return Response.json({}, { status: answer });
    exchanges.push({ method, url, answer });
    return Response.json(answer);
  });
  const { description, clock, cloud } = deploymentAfter();
  const desk = { ...deskWorld().desk, description, clock, cloud: { ...cloud, dropped } } as Desk;
  const traffic = await perform(desk, EDITOR, 'traffic', trafficInput);
  const overview = await perform(desk, EDITOR, 'overview', {});
  return { traffic, overview, exchanges };
}

test("the overview and the traffic page show a function's own dropped messages by reason", async () => {
  const { traffic, overview } = await readPages({
    [TERRAFORM]: [
      series('duplicate', { 1: 2, 3: 5 }),
      series('stale', { 0: 1 }),
      series('duplicate', { 1: 100 }, 'old-orders'),
      series('duplicate', { 1: 100 }, 'orders', 'europe-west1'),
    ],
  });
  assert.partialDeepStrictEqual(overview.result, { functions: [{ droppedDuplicates: 7, droppedStale: 1 }] });
  assert.match(
    JSON.stringify(overview.view),
    /7 duplicates and 1 repeated or outdated message dropped in the last hour/,
  );
  assert.match(
    JSON.stringify(traffic.view),
    /"Dropped duplicates","summary":"7 in total, highest 5 per minute"/,
  );
  const duplicates = (traffic.result as Traffic).functions[0]!.series.find(
    ({ name }) => name === 'duplicate',
  );
  assert.deepEqual(
    duplicates?.points,
    [5, 0, 2, 0].map((count, index) => [NOW - (3 - index) * 60_000, count]),
  );
});

test("a day's chart names the minutes that each point counts", async () => {
  const { traffic } = await readPages(
    { [TERRAFORM]: [series('duplicate', { 6: 2, 12: 5 })] },
    { period: '1d' },
  );
  assert.match(JSON.stringify(traffic.view), /"7 in total, highest 5 per 6 minutes"/);
});

test('Desk queries all Cloud Run services of the project, grouped by service and reason', async () => {
  const { exchanges } = await readPages({ [GCLOUD]: [] });
  const { pathname, searchParams } = new URL(exchanges.at(-1)!.url);
  assert.equal(pathname, `/v3/projects/${deploymentAfter().description.project}/timeSeries`);
  assert.equal(
    searchParams.get('filter'),
    `metric.type = "${PREFIX}${GCLOUD}" AND resource.type = "cloud_run_revision"`,
  );
  assert.deepEqual(searchParams.getAll('aggregation.groupByFields'), [
    'resource.labels.location',
    'resource.labels.service_name',
    'metric.labels.reason',
  ]);
});

test('a duplicate that two metrics count is shown once', async () => {
  const { overview } = await readPages({
    [GCLOUD]: [series('duplicate', { 5: 2, 9: 1 })],
    [TERRAFORM]: [series('duplicate', { 1: 4, 5: 2 })],
  });
  assert.partialDeepStrictEqual(overview.result, { functions: [{ droppedDuplicates: 7 }] });
});

test("the project's other log-based metrics neither add to the count nor hide it", async () => {
  const { overview } = await readPages({
    packets_dropped: [series('duplicate', { 1: 100 })],
    packets_dropped_abcdef: 400,
    [GCLOUD]: [series('duplicate', { 1: 2 })],
  });
  assert.partialDeepStrictEqual(overview.result, { functions: [{ droppedDuplicates: 2 }] });
});

for (const [condition, metrics, cause] of [
  ['the metric is missing', {}, /no log-based metric/],
  ['it may not list the metrics', 403, /No permission/],
  ['it may not read the time series', { [GCLOUD]: 403 }, /No permission/],
] as const) {
  test(`the traffic page has no count of dropped messages, and names the cause if ${condition}`, async () => {
    const { traffic, overview } = await readPages(metrics);
    const { series: allSeries } = (traffic.result as Traffic).functions[0]!;
    assert.match(allSeries.find(({ name }) => name === 'duplicate')?.unknown ?? '', cause);
    assert.doesNotMatch(JSON.stringify(overview), /dropped[A-Z ]|read the metrics/);
  });
}

for (const [condition, metrics] of [
  ['the metric has no data', { [GCLOUD]: [] }],
  ['the metric was deleted after it was listed', { [GCLOUD]: 404 }],
] as const) {
  test(`Desk shows no dropped messages and no error if ${condition}`, async () => {
    const { traffic, overview } = await readPages(metrics);
    assert.doesNotMatch(JSON.stringify([traffic, overview]), /dropped[A-Z ]|Dropped [ad]|read the metrics/);
  });
}

test("Desk's reads of dropped messages match Google's discovery document", {
  skip: NO_DOCUMENTS,
}, async () => {
  const { exchanges } = await readPages({ [GCLOUD]: [series('duplicate', { 1: 2 })] });
  const methods = ['monitoring.projects.metricDescriptors.list', 'monitoring.projects.timeSeries.list'];
  assert.deepEqual(exchanges.map(assertDescribed), [...methods, ...methods]);
});
