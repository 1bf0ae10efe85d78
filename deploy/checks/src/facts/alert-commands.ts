/**
 * Reads an alert policy from a gcloud command. A threshold condition is given as flags. A strategy, and a log or PromQL
 * condition, are given as a JSON policy.
 */
import type { Fact } from './facts.ts';

type Policy = Readonly<{
  displayName: string;
  severity: string;
  conditions: readonly [
    Readonly<{
      displayName: string;
      conditionMatchedLog?: Readonly<{ filter: string }>;
      conditionPrometheusQueryLanguage?: Readonly<{
        query: string;
        duration: string;
        evaluationInterval: string;
        disableMetricValidation: boolean;
      }>;
    }>,
  ];
  alertStrategy?: Readonly<{ autoClose: string; notificationRateLimit: Readonly<{ period: string }> }>;
}>;

function policyOf({
  displayName,
  severity,
  conditions: [{ displayName: condition, conditionMatchedLog: log, conditionPrometheusQueryLanguage: asked }],
  alertStrategy: strategy,
}: Policy): readonly Fact[] {
  const said =
    asked === undefined
      ? {
          filter: log?.filter ?? '',
          closes: strategy?.autoClose ?? '',
          every: strategy?.notificationRateLimit.period ?? '',
        }
      : {
          query: asked.query,
          duration: asked.duration,
          interval: asked.evaluationInterval,
          isAlwaysTaken: String(asked.disableMetricValidation),
        };
  return [[`alert ${displayName}`, { condition, severity, ...said }]];
}

export function alertOf(flag: (name: string) => string): readonly Fact[] {
  const policy = JSON.parse(flag('policy') || '{}') as Policy;
  if (flag('aggregation') === '') return policyOf(policy);
  const aggregation = JSON.parse(flag('aggregation')) as Readonly<Record<string, string | readonly string[]>>;
  const said = {
    closes: policy.alertStrategy?.autoClose ?? '',
    condition: flag('condition-display-name'),
    filter: flag('condition-filter'),
    above: flag('if').replace(/^> /, ''),
    duration: flag('duration'),
    aligner: String(aggregation['perSeriesAligner']),
    window: String(aggregation['alignmentPeriod']),
    reducer: String(aggregation['crossSeriesReducer'] ?? ''),
    groups: String(aggregation['groupByFields'] ?? ''),
  };
  return [[`alert ${flag('display-name')}`, said]];
}
