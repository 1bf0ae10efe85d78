/**
 * The traffic of each function, read from Cloud Monitoring or the local stack: Desk stores no time series. Two thresholds
 * detect a function that is falling behind. Both apply to the last hour, regardless of the period shown.
 */
import { type Duration, toMilliseconds } from '../../core/duration.ts';
import { textOf } from '../../core/errors.ts';
import type { DescribedFunction } from './description.ts';
import { askingOnce, type Point, type SeriesName } from './cloud.ts';
import { type Deployment, functionsOf } from './deployment.ts';

export type TrafficQuery = Readonly<{ consumer?: string | undefined; period?: Duration }>;

type Series = Readonly<{
  name: SeriesName;
  title: string;
  unit: string;
  points: readonly Point[];
  threshold?: number;
  /** Why the series could not be read. */
  unknown?: string;
}>;

type Verdict = Readonly<{ state: 'within' | 'crossed' | 'unknown'; text: string }>;

export type Traffic = Readonly<{
  fromMs: number;
  toMs: number;
  functions: readonly Readonly<{
    consumer: string;
    thresholds: readonly Verdict[];
    series: readonly Series[];
  }>[];
}>;

const SERIES = [
  ['backlog', 'Backlog', 'messages'],
  ['oldest', 'Age of the oldest message', 's'],
  ['acknowledged', 'Acknowledged', 'per second'],
  ['retried', 'Failed deliveries', 'per second'],
  ['handling', 'Handling time, p99', 's'],
  ['lateness', 'Lateness of delayed messages, p95', 's'],
] as const;

/** Cloud Monitoring samples these metrics once a minute. */
const MINUTE_MS = 60_000;
const MAX_POINTS = 240;

/** Rejects only with ConfigError, for a consumer that is not described. */
export async function readTraffic(given: Deployment, query: TrafficQuery = {}): Promise<Traffic> {
  const deployment = { ...given, cloud: askingOnce(given.cloud) };
  const { consumer, period = '1h' } = query;
  const limits = limitsOf(deployment);
  const seriesOf = (described: DescribedFunction): Promise<Series>[] =>
    SERIES.filter(([name]) => name !== 'lateness' || described.delays).map(async ([name, title, unit]) => {
      const head = {
        name,
        title,
        unit,
        ...((name === 'backlog' || name === 'oldest') && { threshold: limits[name] }),
      };
      try {
        return { ...head, points: await pointsOf(deployment, described, name, period) };
      } catch (error) {
        return { ...head, points: [], unknown: textOf(error) };
      }
    });
  const functions = await Promise.all(
    functionsOf(deployment.description, consumer).map(async (described) => ({
      consumer: described.consumer,
      series: await Promise.all(seriesOf(described)),
      thresholds: await judgeThresholds(deployment, described),
    })),
  );
  const toMs = deployment.clock.now();
  return { fromMs: toMs - toMilliseconds(period), toMs, functions };
}

/** Returns the points up to now, oldest first. With several queues, each point is the worst of their values. */
export async function pointsOf(
  { cloud, clock }: Deployment,
  { source, delays }: DescribedFunction,
  series: SeriesName,
  period: Duration,
): Promise<readonly Point[]> {
  const [toMs, lengthMs] = [clock.now(), toMilliseconds(period)];
  const stepMs = Math.ceil(lengthMs / MAX_POINTS / MINUTE_MS) * MINUTE_MS;
  const names = series === 'lateness' || series === 'failedTasks' ? (delays?.queues ?? []) : [source];
  const all = await Promise.all(
    names.map((name) => cloud.series(series, name, { fromMs: toMs - lengthMs, toMs, stepMs })),
  );
  const worst = new Map<number, number>();
  for (const [atMs, value] of all.flat()) worst.set(atMs, Math.max(value, worst.get(atMs) ?? 0));
  return [...worst].toSorted(([one], [other]) => one - other);
}

/** A sample is taken each minute, and shows after up to four more: https://cloud.google.com/monitoring/api/metrics_gcp */
const FRESH_MS = 5 * MINUTE_MS;

/** Returns undefined if the latest sample is too old. */
export async function presentValue(
  deployment: Deployment,
  described: DescribedFunction,
  series: SeriesName,
): Promise<number | undefined> {
  const [atMs = 0, value] = (await pointsOf(deployment, described, series, '1h')).at(-1) ?? [];
  return deployment.clock.now() - atMs <= FRESH_MS ? value : undefined;
}

/**
 * Pub/Sub has no distribution of the time that messages wait. The age of the oldest one bounds that time from above, so the
 * second threshold is on the 95th percentile of its samples. Never rejects.
 */
export function judgeThresholds(deployment: Deployment, described: DescribedFunction): Promise<Verdict[]> {
  const limits = limitsOf(deployment);
  return Promise.all(
    THRESHOLDS.map(async ({ series, what, unit, summarise, meaning }): Promise<Verdict> => {
      try {
        const points = await pointsOf(deployment, described, series, '1h');
        if (points.length === 0)
          return { state: 'unknown', text: `${what} has no samples in the last hour.` };
        const value = summarise(points.map(([, each]) => each));
        const found = `${what} in the last hour is ${rounded(value)} ${unit}`;
        return value > limits[series]
          ? { state: 'crossed', text: `${found}, above ${limits[series]} ${unit}: ${meaning}.` }
          : { state: 'within', text: `${found}; the threshold is ${limits[series]} ${unit}.` };
      } catch (error) {
        return { state: 'unknown', text: `${what} could not be read: ${textOf(error)}` };
      }
    }),
  );
}

const THRESHOLDS = [
  {
    series: 'backlog',
    what: 'The mean backlog',
    unit: 'messages',
    summarise: (values: readonly number[]) => values.reduce((sum, value) => sum + value, 0) / values.length,
    meaning: 'messages arrive faster than they are handled',
  },
  {
    series: 'oldest',
    what: 'The longest wait (p95)',
    unit: 's',
    summarise: (values: readonly number[]) =>
      values.toSorted((one, other) => one - other)[Math.ceil(values.length * 0.95) - 1] ?? 0,
    meaning: 'messages are waiting, or failing and being redelivered',
  },
] as const;

export const limitsOf = ({ description: { thresholds } }: Deployment) => ({
  backlog: thresholds?.backlog ?? 100,
  oldest: toMilliseconds(thresholds?.wait ?? '5s') / 1_000,
});

export const rounded = (value: number): number => Math.round(value * 10) / 10;
