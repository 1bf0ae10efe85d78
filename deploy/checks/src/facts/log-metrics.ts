/** Extracts the dashboard's log-based metrics and their charts from a Terraform plan and from gcloud commands. */
import { readFileSync } from 'node:fs';
import { type JsonObject, listOf, objectOf } from '../module.ts';
import type { Fact, Reader } from './facts.ts';
import { at, text, texts } from './values.ts';

/** Only Terraform's metric names end in a hash. */
const withoutHash = (value: string): string =>
  value.replaceAll(/(pubsub_guarantees_\w+)_[\da-f]{6}\b/g, '$1');

/** `field` converts a field's name in Google's API to its name in `metric`. */
function definitionOf(name: string, metric: JsonObject, field: (name: string) => string): Fact {
  const read = (...path: readonly string[]) => at(metric, ...path.map(field));
  const buckets = ['numFiniteBuckets', 'growthFactor', 'scale'];
  return [
    `metric ${name}`,
    {
      description: text(read('description')),
      type: texts(...['metricKind', 'valueType', 'unit'].map((key) => read('metricDescriptor', key))),
      labels: texts(...listOf(objectOf(read('metricDescriptor'))['labels']).map((each) => at(each, 'key'))),
      extractors: texts(read('labelExtractors'), read('valueExtractor')),
      buckets: texts(...buckets.map((key) => read('bucketOptions', 'exponentialBuckets', key))),
    },
  ];
}

export const metricOfFile = (name: string, file: string): Fact =>
  definitionOf(name, JSON.parse(readFileSync(file, 'utf8')) as JsonObject, (field) => field);

export const metricFilter = (name: string, filter: string): Fact => [`lines of metric ${name}`, { filter }];

export const plannedMetric: Reader = (values) => {
  const name = withoutHash(text(values['name']));
  // Only subscribers need this metric, and the script deploys none.
  if (name.endsWith('_subscribers')) return [];
  return [
    definitionOf(name, values, (field) => field.replaceAll(/[A-Z]/g, '_$&').toLowerCase()),
    metricFilter(name, text(values['filter'])),
  ];
};

export function dashboardOf(json: string): readonly Fact[] {
  const dashboard = JSON.parse(withoutHash(json)) as JsonObject;
  const charts = listOf(objectOf(dashboard['gridLayout'])['widgets']).flatMap((widget): Fact[] => {
    const filter = text(at(widget, 'xyChart', 'dataSets', 'timeSeriesQuery', 'timeSeriesFilter', 'filter'));
    return filter.includes('logging.googleapis.com/user/')
      ? [[`chart ${text(at(widget, 'title'))}`, { filter }]]
      : [];
  });
  return [[`dashboard ${text(dashboard['displayName'])}`, {}], ...charts];
}
