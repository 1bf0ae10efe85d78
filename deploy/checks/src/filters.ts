/**
 * Validates the filters of alerts and dashboards against the known metrics, and evaluates log filters on log entries.
 * Only the syntax that the modules use is supported, and any other syntax is reported as a problem.
 */
import { isObject, type Json, objectOf, textOf } from './module.ts';
import { ALIGNERS, JOB_GAUGES, LABELS, METRICS } from './known-values.ts';

/** Validates a time series filter and its aligner. Returns one line per problem. */
export function checkMetricFilter(filter: string, aligner: string, metrics = METRICS): readonly string[] {
  const type = /metric\.type ?= ?"([^"]+)"/.exec(filter)?.[1] ?? '';
  const metric = metrics[type];
  if (metric === undefined) return [`there is no metric ${type === '' ? 'in it' : type}: ${filter}`];
  const problems: string[] = [];
  const resource = /resource\.type ?= ?"([^"]+)"/.exec(filter)?.[1];
  if (resource !== metric.resource) {
    problems.push(
      `${type} is of ${metric.resource}, not of ${resource ?? 'nothing (resource.type is missing)'}`,
    );
  }
  for (const [, label = ''] of filter.matchAll(/resource\.labels?\."?(\w+)"?/g)) {
    if (!LABELS[metric.resource].includes(label)) problems.push(`${metric.resource} has no label ${label}`);
  }
  if (ALIGNERS[`${metric.kind} ${metric.value}`]?.includes(aligner) !== true) {
    problems.push(`${aligner} is not for ${type}`);
  }
  return problems;
}

/** Returns a problem if a PromQL query does not use one of the job gauges. */
export function checkQuery(query: string): readonly string[] {
  const gauge = /\((?:\w+:)?pubsub_guarantees_jobs_(\w+)[)[{]/.exec(query)?.[1];
  return gauge !== undefined && JOB_GAUGES.includes(gauge)
    ? []
    : [`there is no metric of jobs in it: ${query}`];
}

/** Validates every filter in a dashboard's JSON. */
export function checkDashboard(json: Json, metrics = METRICS): readonly string[] {
  if (Array.isArray(json)) return json.flatMap((item: Json) => checkDashboard(item, metrics));
  if (!isObject(json)) return [];
  const own =
    typeof json['filter'] === 'string'
      ? checkMetricFilter(json['filter'], textOf(objectOf(json['aggregation'])['perSeriesAligner']), metrics)
      : [];
  return [...own, ...Object.values(json).flatMap((item) => checkDashboard(item, metrics))];
}

/**
 * Returns whether a log entry matches the filter. Supports `=`, `:` and `=~` with one value or a list, `:*`, NOT and AND.
 */
export function passesLogFilter(filter: string, entry: Json): boolean {
  return filter.split(' AND ').every((comparison) => {
    if (comparison.startsWith('NOT ')) return !passesLogFilter(comparison.slice('NOT '.length), entry);
    const [, path, operator, one, several] =
      /^([\w.]+)(?::\*| (=~|[=:]) (?:"([^"]*)"|\(("[^"]*"(?: OR "[^"]*")*)\)))$/.exec(comparison) ?? [];
    if (path === undefined) throw new Error(`a comparison that is not understood here: ${comparison}`);
    const value = path.split('.').reduce<Json | undefined>((inner, name) => objectOf(inner)[name], entry);
    if (operator === undefined) return value !== undefined;
    const accepted =
      one === undefined ? [...(several ?? '').matchAll(/"([^"]*)"/g)].map(([, text]) => text) : [one];
    if (operator === '=~')
      return typeof value === 'string' && accepted.some((text = '') => new RegExp(text).test(value));
    return accepted.some((text = '') =>
      operator === '='
        ? text === value
        : typeof value === 'string' && value.toLowerCase().includes(text.toLowerCase()),
    );
  });
}
