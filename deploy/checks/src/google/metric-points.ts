/**
 * Applies the stored log-based metrics to incoming log entries, and serves their points as Cloud Monitoring does. A
 * metric counts only the entries that arrive while it exists: https://cloud.google.com/logging/docs/logs-based-metrics
 *
 * Each entry becomes one point. Points are not aligned, and a distribution has no buckets.
 */
import { passesLogFilter } from '../filters.ts';
import type { Json, JsonObject } from '../module.ts';
import { type Call, failure, firstParts, listOf, objectOf, type Reply, stringOf } from './call.ts';
import type { Resources } from './cloud.ts';
import { listReply } from './standard-methods.ts';

type Sample = Readonly<{
  project: string;
  atMs: number;
  metric: JsonObject;
  resource: JsonObject;
  value: JsonObject;
}>;

/** The returned function handles a call, or returns undefined if the call is not about log-based metrics. */
export function createMetricPoints(): (call: Call, resources: Resources) => Reply | undefined {
  const samples: Sample[] = [];
  return ({ api, path, query, body }, resources) => {
    if (api === 'logging' && path === 'entries:write') {
      const project = firstParts(stringOf(body['logName']), 2);
      for (const metric of metricsOf(resources, project))
        samples.push(...listOf(body['entries']).flatMap((entry) => toSample(project, metric, entry) ?? []));
      return [200, {}];
    }
    if (api !== 'monitoring') return undefined;
    const [project, filter] = [firstParts(path, 2), query.get('filter') ?? ''];
    const type = /"(logging\.googleapis\.com\/user\/[^"]*)"/.exec(filter)?.[1];
    if (type === undefined) return undefined;
    const descriptors = metricsOf(resources, project).map(({ metricDescriptor }) =>
      objectOf(metricDescriptor),
    );
    if (path.endsWith('/metricDescriptors'))
      return listReply(
        'metricDescriptors',
        descriptors.filter((each) => stringOf(each['type']).startsWith(type)),
      );
    if (!path.endsWith('/timeSeries')) return undefined;
    if (!descriptors.some((each) => each['type'] === type))
      return failure(404, 'NOT_FOUND', `Cannot find metric(s) that match type = "${type}".`);
    return listReply(
      'timeSeries',
      selectSeries(
        samples.filter((each) => each.project === project),
        query,
      ),
    );
  };
}

const metricsOf = (resources: Resources, project: string): readonly JsonObject[] =>
  [...resources].flatMap(([key, metric]) => (key.startsWith(`logging/${project}/metrics/`) ? [metric] : []));

/** Returns undefined if the metric does not count the entry. */
function toSample(project: string, metric: JsonObject, entry: JsonObject): Sample | undefined {
  if (!passesLogFilter(stringOf(metric['filter']), entry)) return undefined;
  const extract = (extractor: Json | undefined): Json | undefined =>
    objectOf(entry['jsonPayload'])[/^EXTRACT\(jsonPayload\.(\w+)\)$/.exec(stringOf(extractor))?.[1] ?? ''];
  const { type = '', valueType } = objectOf(metric['metricDescriptor']);
  const isDistribution = valueType === 'DISTRIBUTION';
  const mean = Number(extract(metric['valueExtractor']));
  if (isDistribution && Number.isNaN(mean)) return undefined;
  const labels = Object.entries(objectOf(metric['labelExtractors'])).map(
    ([key, extractor]) => [key, stringOf(extract(extractor))] as const,
  );
  return {
    project,
    atMs: Date.now(),
    metric: { type, labels: Object.fromEntries(labels) },
    resource: objectOf(entry['resource']),
    value: isDistribution ? { distributionValue: { count: '1', mean } } : { int64Value: '1' },
  };
}

function selectSeries(samples: readonly Sample[], query: URLSearchParams): readonly JsonObject[] {
  // A chart's filter omits AND and the spaces around `=`.
  const filter = (query.get('filter') ?? '').replaceAll('="', ' = "').replaceAll(/" (?!AND )/g, '" AND ');
  const timeOf = (field: string): number => Date.parse(query.get(`interval.${field}`) ?? '');
  const selected = samples.filter(
    (each) =>
      each.atMs > timeOf('startTime') && each.atMs <= timeOf('endTime') && passesLogFilter(filter, each),
  );
  // A reducer removes every label that the query does not group by.
  const reduce = (sample: Sample, owner: 'metric' | 'resource'): JsonObject => {
    if (!query.has('aggregation.crossSeriesReducer')) return sample[owner];
    const labels = Object.entries(objectOf(sample[owner]['labels'])).filter(([key]) =>
      query.has('aggregation.groupByFields', `${owner}.labels.${key}`),
    );
    return { ...sample[owner], labels: Object.fromEntries(labels) };
  };
  const groups = Map.groupBy(selected.toReversed(), (each) =>
    JSON.stringify({ metric: reduce(each, 'metric'), resource: reduce(each, 'resource') }),
  );
  return [...groups].map(([identity, group]) => ({
    ...(JSON.parse(identity) as JsonObject),
    points: group.map(({ atMs, value }) => ({ interval: { endTime: new Date(atMs).toISOString() }, value })),
  }));
}
