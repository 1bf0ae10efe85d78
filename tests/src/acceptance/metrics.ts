/** Reads the dashboard's log-based metrics from Cloud Monitoring, and Desk's count of duplicates. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { readDropped } from '#shared/desk/core/dropped.ts';
import { periodUntilNow } from '#shared/desk/core/traffic.ts';
import type { Clients } from './clients.ts';
import { ApiError } from './google.ts';
import { poll, WAITS } from './poll.ts';

type DataSet = Readonly<{ timeSeriesQuery?: { timeSeriesFilter?: { filter?: string } } }>;
type Dashboard = Readonly<{ gridLayout?: { widgets?: { xyChart?: { dataSets?: DataSet[] } }[] } }>;
type Point = Readonly<{ value: { int64Value?: string; distributionValue?: { count?: string } } }>;
type SeriesPage = Readonly<{ timeSeries?: { points?: Point[] }[]; nextPageToken?: string }>;
type Chart = Readonly<{ name: string; filter: string }>;
type Reading = Readonly<{ name: string; count: number; error?: string }>;

const METRICS = ['dropped', 'held', 'held_wait', 'lateness'] as const;

/** Leaves messages in the output topics. The check of the declared subscription, which must follow, drains `fifo-out`. */
export async function checkMetrics(clients: Clients, signal: AbortSignal): Promise<string> {
  const charts = await findCharts(clients);
  let readings: readonly Reading[] = [];
  const hasAllPoints = async (): Promise<boolean> => {
    // A metric counts no line from before it is ready, so each attempt causes new lines.
    await publishSamples(clients, signal);
    readings = await Promise.all([
      ...charts.map(async (chart) => readMetric(clients, chart)),
      readDeskCount(clients),
    ]);
    return readings.every(({ count }) => count > 0);
  };
  const describeMissing = (): string => {
    const missing = readings.filter(({ count }) => count === 0);
    const errors = missing.flatMap(({ error }) => error ?? []);
    return [`a point in: ${missing.map(({ name }) => name).join(', ')}.`, ...errors].join('\n');
  };
  await poll(describeMissing, hasAllPoints, { limitMs: WAITS.metricsMs, signal });
  return `Counts in the last hour: ${readings.map(({ name, count }) => `${name} ${count}`).join(', ')}.`;
}

const readMonitoring = async <T>(
  { google, config: { project } }: Clients,
  version: string,
  path: string,
): Promise<T> =>
  google.call<T>('GET', `monitoring/${version}/projects/${project}/${path}`, undefined, project);

/** Takes the filters from the deployed dashboard, so that a chart with a wrong metric or resource type fails too. */
async function findCharts(clients: Clients): Promise<readonly Chart[]> {
  const { dashboards = [] } = await readMonitoring<{ dashboards?: Dashboard[] }>(clients, 'v1', 'dashboards');
  const filters = dashboards
    .flatMap(({ gridLayout }) => gridLayout?.widgets ?? [])
    .flatMap(({ xyChart }) => xyChart?.dataSets ?? [])
    .flatMap(({ timeSeriesQuery }) => timeSeriesQuery?.timeSeriesFilter?.filter ?? []);
  return METRICS.map((name) => {
    // Only Terraform's metric names end in a hash.
    const type = new RegExp(`/user/pubsub_guarantees_${name}(_[0-9a-f]{6})?"`);
    const filter = filters.find((each) => type.test(each));
    assert.ok(filter !== undefined, `No dashboard has a chart of the metric ${name}.`);
    return { name, filter };
  });
}

/** Publishes a delayed message, a duplicate, and a stream whose second message must wait for its first. */
async function publishSamples({ pubsub }: Clients, signal: AbortSignal): Promise<void> {
  const id = `metrics-${randomUUID()}`;
  const publish = async (topic: string, attributes: Record<string, string>): Promise<string> =>
    pubsub.topic(topic).publishMessage({ data: Buffer.from(id), attributes });
  await publish('delay-in', { delay: String(Math.ceil(WAITS.sampleMs / 1_000)) });
  await publish('dedup-in', { dedupId: id });
  await publish('fifo-in', { sequenceKey: id, sequence: '2' });
  await sleep(WAITS.sampleMs, undefined, { signal });
  await publish('dedup-in', { dedupId: id });
  await publish('fifo-in', { sequenceKey: id, sequence: '1' });
}

/** Adds up the counted lines, because a log-based metric can also have points with a count of zero. */
async function readMetric(clients: Clients, { name, filter }: Chart): Promise<Reading> {
  const { fromMs, toMs } = periodUntilNow(clients.desk, '1h');
  const query = new URLSearchParams({
    filter,
    'interval.startTime': new Date(fromMs).toISOString(),
    'interval.endTime': new Date(toMs).toISOString(),
  });
  let count = 0;
  try {
    do {
      const page = await readMonitoring<SeriesPage>(clients, 'v3', `timeSeries?${query.toString()}`);
      for (const { value } of (page.timeSeries ?? []).flatMap(({ points = [] }) => points))
        count += Number(value.int64Value ?? value.distributionValue?.count ?? 0);
      query.set('pageToken', page.nextPageToken ?? '');
    } while (query.get('pageToken') !== '');
    return { name, count };
  } catch (error) {
    // Cloud Monitoring returns 404 until a new metric has appeared.
    if (error instanceof ApiError && error.status === 404) return { name, count, error: error.message };
    throw error;
  }
}

/** Reads the count that Desk's overview shows for the `dedup` function. */
async function readDeskCount({ desk }: Clients): Promise<Reading> {
  const dedup = desk.description.functions.find(({ kind }) => kind === 'dedup');
  assert.ok(dedup !== undefined, 'The description has no dedup function.');
  const { countsOf: droppedOf } = await readDropped(desk, periodUntilNow(desk, '1h'));
  return { name: "Desk's duplicates", count: droppedOf(dedup.consumer, 'duplicate')?.total ?? 0 };
}
