/** Evaluates the planned log-based metric and the alert "failing subscribers" on log lines. Unknown syntax throws. */
import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { at, text } from './facts/values.ts';
import { passesLogFilter } from './filters.ts';
import type { JsonObject } from './module.ts';
import { type Planned, plannedResources } from './planned-resources.ts';
import { outputOf } from './plans.ts';
import type { Terraform } from './terraform.ts';

/** The default `resourceType` is that of a Cloud Run service. */
export type LogLine = Readonly<{ atMs: number; jsonPayload: JsonObject; resourceType?: string }>;

const MINUTE_MS = 60_000;
const TERM =
  /^sum by \((\w+)\) \(increase\(logging_googleapis_com:user_(\w+)\{monitored_resource="(\w+)",(\w+)="(\w+)"\}\[(\d+)m\]\)\) > 0$/;

/** Plans one monitoring module for each set of variables, in the folder `root`. */
export async function planMonitoring(
  { folder, run }: Terraform,
  modules: Readonly<Record<string, JsonObject>> = { monitoring: {} },
): Promise<readonly Planned[]> {
  const defaults = {
    source: '../modules/monitoring',
    project_id: 'demo-project',
    functions: {},
    dead_letter_subscriptions: {},
    subscribers: { hooks: { subscription: 'hooks', return_subscription: 'hooks-return' } },
  };
  const module = Object.entries(modules).map(([name, given]) => ({ [name]: { ...defaults, ...given } }));
  await mkdir(join(folder, 'root'), { recursive: true });
  await writeFile(join(folder, 'root/main.tf.json'), JSON.stringify({ module }));
  outputOf(await run('root', 'init'));
  outputOf(await run('root', 'plan', '-out=plan'));
  return plannedResources(outputOf(await run('root', 'show', '-json', 'plan')));
}

/** Returns the subscribers for which an incident opens by `untilMs`. Google's ingestion delay is not modeled. */
export function alertedSubscribers(
  resources: readonly Planned[],
  lines: readonly LogLine[],
  untilMs: number,
): readonly string[] {
  const valuesOf = (type: string): JsonObject =>
    resources.find(({ address }) => address.endsWith(`${type}.handlers[0]`))?.values ??
    assert.fail(`The plan has no ${type} for handlers.`);
  const [metric, policy] = [valuesOf('logging_metric'), valuesOf('alert_policy')];
  const setting = (name: string) =>
    text(at(policy, 'conditions', 'condition_prometheus_query_language', name));
  const counted = lines.filter(({ jsonPayload }) => passesLogFilter(text(metric['filter']), { jsonPayload }));

  function labelOf({ jsonPayload }: LogLine, label = ''): string {
    const field = /^EXTRACT\(jsonPayload\.(\w+)\)$/.exec(text(at(metric, 'label_extractors', label)))?.[1];
    return text(jsonPayload[field ?? assert.fail(`The metric has no label ${label}.`)]);
  }
  const evaluate = (union: string, nowMs: number): readonly string[] =>
    union.split(' or ').flatMap((term) => {
      const [, group, name, type, label, value, minutes] = TERM.exec(term) ?? assert.fail(`Unknown: ${term}`);
      assert.equal(name, metric['name']);
      return counted
        .filter(({ atMs }) => atMs <= nowMs && atMs > nowMs - Number(minutes) * MINUTE_MS)
        .filter(
          (line) => (line.resourceType ?? 'cloud_run_revision') === type && labelOf(line, label) === value,
        )
        .map((line) => labelOf(line, group));
    });

  const [, included = '', excluded = ''] = /^\((.*)\) unless \((.*)\)$/.exec(setting('query')) ?? [];
  const stepMs = Number.parseInt(setting('evaluation_interval'), 10) * 1_000;
  const durationMs = Number.parseInt(setting('duration'), 10) * 1_000;
  const startMs = Math.ceil(Math.min(...counted.map(({ atMs }) => atMs)) / stepMs) * stepMs;
  const alerted = new Set<string>();
  let pendingSince = new Map<string, number>();
  for (let nowMs = startMs; nowMs <= untilMs; nowMs += stepMs) {
    const healthy = evaluate(excluded, nowMs);
    const failing = evaluate(included, nowMs).filter((name) => !healthy.includes(name));
    const previous = pendingSince;
    pendingSince = new Map(failing.map((name) => [name, previous.get(name) ?? nowMs]));
    for (const [name, sinceMs] of pendingSince) if (nowMs - sinceMs >= durationMs) alerted.add(name);
  }
  return [...alerted].toSorted();
}
