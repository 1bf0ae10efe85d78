/**
 * Evaluates whether a metric alert fires at the last point of a time series with one value per minute, and which values a
 * chart plots. Only the syntax that the Terraform modules use is supported, and any other syntax throws.
 */
import assert from 'node:assert/strict';
import { at, text } from './facts/values.ts';
import type { JsonObject } from './module.ts';

export type Series = Readonly<{
  metric: string;
  resource: string;
  /** The resource and metric labels, keyed as `resource.labels.x` and `metric.labels.y`. */
  labels: Readonly<Record<string, string>>;
  /**
   * One value per minute, oldest first. A minute without data is undefined. For a distribution metric, give the
   * percentile that the alert checks.
   */
  points: readonly (number | undefined)[];
}>;

/** Returns whether the planned alert policy opens an incident for any of the series. */
export function opens(values: JsonObject, series: readonly Series[]): boolean {
  const asked = at(values, 'conditions', 'condition_prometheus_query_language');
  if (asked !== undefined)
    return holds(text(at(asked, 'query')), minutesOf(text(at(asked, 'duration'))), series);
  const absent = at(values, 'conditions', 'condition_absent');
  const kind = absent === undefined ? 'condition_threshold' : 'condition_absent';
  const condition = at(values, 'conditions', kind) as JsonObject;
  const minutes = minutesOf(text(condition['duration']));
  const own = series.filter((one) => passes(text(condition['filter']), one));
  if (absent !== undefined) {
    // An absence condition does not fire for a series that has never had data.
    return own.some(({ points }) => {
      const newest = points.findLastIndex((point) => point !== undefined);
      return newest !== -1 && points.length - 1 - newest >= minutes;
    });
  }
  const limit = Number(condition['threshold_value'] ?? 0);
  const setting = (name: string) => at(condition, 'aggregations', name);
  const window = minutesOf(text(setting('alignment_period')));
  if (window > 1) assert.equal(setting('per_series_aligner'), 'ALIGN_SUM');
  return groupSeries(own, condition).some((group) => {
    for (let ago = 0; ago < Math.max(1, minutes); ago += 1)
      if (sumWindow(group, ago, window) <= limit) return false;
    return true;
  });
}

/** Returns the values that one of a chart's `dataSets` plots for the series. */
export function plottedValues(dataSet: JsonObject, series: readonly Series[]): readonly number[] {
  const query = at(dataSet, 'timeSeriesQuery', 'timeSeriesFilter');
  // A sum or a maximum of one minute is that minute's value.
  assert.match(
    JSON.stringify(at(query, 'aggregation')),
    /^{"alignmentPeriod":"60s","perSeriesAligner":"ALIGN_(SUM|MAX)"}$/,
  );
  // A dashboard spells the comparisons of a filter differently from an alert.
  const filter = text(at(query, 'filter'))
    .split(' ')
    .map((comparison) => comparison.replace(/\.label\."(\w+)"/, '.labels.$1').replace(/!?=/, ' $& '))
    .join(' AND ');
  return series
    .filter((one) => passes(filter, one))
    .flatMap(({ points }) => points.filter((point) => point !== undefined));
}

/** Returns the groups of series that the condition sums. Without a reducer, each series is evaluated separately. */
function groupSeries(series: readonly Series[], condition: JsonObject): readonly (readonly Series[])[] {
  const [{ cross_series_reducer: reducer, group_by_fields: fields = [] }] = condition['aggregations'] as [
    { cross_series_reducer?: string; group_by_fields?: string[] },
  ];
  if (!reducer) return series.map((one) => [one]);
  assert.equal(reducer, 'REDUCE_SUM');
  const keyOf = ({ labels }: Series) =>
    fields.map((field) => labels[field.replace('.label.', '.labels.')]).join();
  return [...Map.groupBy(series, keyOf).values()];
}

/** Sums the `window` minutes that ended `ago` minutes ago. A minute without data counts as zero. */
const sumWindow = (series: readonly Series[], ago: number, window: number): number =>
  series
    .flatMap(({ points }) => points.slice(-ago - window, ago === 0 ? undefined : -ago))
    .reduce((sum: number, point) => sum + (point ?? 0), 0);

const minutesOf = (duration: string): number => Number(duration.replace(/s$/, '')) / 60;

/** https://cloud.google.com/monitoring/promql/promql-mapping */
const promqlName = (metric: string): string => metric.replace('/', ':').replaceAll(/[^\w:]/g, '_');

/** Returns whether a PromQL query has a result in each of the last `minutes` minutes. */
function holds(query: string, minutes: number, series: readonly Series[]): boolean {
  const [selector = '', resourceType] = /\{monitored_resource="(\w+)"\}/.exec(query) ?? [];
  const bare = query.replace(selector, '');
  const [, largest, limit] = /^max\(([\w:]+)\) > ([\d.]+)$/.exec(bare) ?? [];
  const [, silent, window] = /^absent_over_time\(([\w:]+)\[(\d+)m\]\)$/.exec(bare) ?? [];
  const name = largest ?? silent;
  if (name === undefined) throw new Error(`a query that is not understood here: ${query}`);
  // Cloud Monitoring returns no series of a user-defined metric unless the query names its resource type.
  const own = series.filter(
    ({ metric, resource }) => promqlName(metric) === name && resource === resourceType,
  );
  const length = Math.max(0, ...series.map(({ points }) => points.length));
  /** Returns the values of all matching series `ago` minutes ago. */
  const saidAt = (ago: number): readonly number[] =>
    own.flatMap(({ points }) => points[points.length - 1 - ago] ?? []);
  const answers = (ago: number): boolean =>
    largest === undefined
      ? Array.from({ length: Number(window) }, (_, minute) => saidAt(ago + minute)).flat().length === 0
      : Math.max(...saidAt(ago)) > Number(limit);
  return length >= minutes && Array.from({ length: minutes }, (_, ago) => answers(ago)).every(Boolean);
}

function passes(filter: string, { metric, resource, labels }: Series): boolean {
  const said: Readonly<Record<string, string>> = {
    'metric.type': metric,
    'resource.type': resource,
    ...labels,
  };
  return filter.split(' AND ').every((comparison) => {
    const [, path = '', sign, value, pattern] =
      /^([\w.]+) (=|!=) (?:"([^"]*)"|monitoring\.regex\.full_match\("([^"]*)"\))$/.exec(comparison) ?? [];
    if (sign === undefined) throw new Error(`a comparison that is not understood here: ${comparison}`);
    const own = said[path] ?? '';
    const isSame = value === undefined ? new RegExp(`^(?:${pattern ?? ''})$`).test(own) : value === own;
    return isSame === (sign === '=');
  });
}
