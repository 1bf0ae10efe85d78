/** Replaces the slow parts of an acceptance run, so that its check of the metrics can be tested in seconds. */
import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { type Description, parseDescription } from 'pubsub-guarantees/desk';
import { deriveTopology } from '../../src/config/index.ts';
import { Deployment } from '../../../tests/src/acceptance/deployment.ts';
import { Google } from '../../../tests/src/acceptance/google.ts';
import { factsOfDryRun } from './facts/dry-run-facts.ts';
import { projects } from './gcloud-project/project.ts';

const DEFINITIONS = new URL('../../../terraform/modules/monitoring/metrics/', import.meta.url);
const STEPS = new URL('../../../tests/src/acceptance/steps.ts', import.meta.url).href;

/** Creates only the metrics and charts of a config file in the fake APIs, with the filters that gcloud.sh prints. */
export async function deployMetrics(google: Google, config: Deployment['config']): Promise<Description> {
  const { project, region } = config;
  const functions = deriveTopology(config).functions.filter(({ kind }) => kind !== 'saga');
  const flags = functions.map(({ name, kind }) => `--function=${name}:${kind}:${kind}-in:${kind}-out`);
  const script = await projects();
  const { out } = await script.run([...flags, '--dry-run']);
  await script.close();
  const widgets: object[] = [];
  for (const [fact, { filter }] of factsOfDryRun(out)) {
    if (fact.startsWith('chart '))
      widgets.push({ xyChart: { dataSets: [{ timeSeriesQuery: { timeSeriesFilter: { filter } } }] } });
    const [, name, key] = /^lines of metric (pubsub_guarantees_(\w+))$/.exec(fact) ?? [];
    if (key === undefined) continue;
    const definition = JSON.parse(readFileSync(new URL(`${key}.json`, DEFINITIONS), 'utf8')) as object;
    await google.call('POST', `logging/v2/projects/${project}/metrics`, { ...definition, name, filter });
  }
  await google.call('POST', `monitoring/v1/projects/${project}/dashboards`, { gridLayout: { widgets } });
  return parseDescription(
    JSON.stringify({
      version: 1,
      project,
      functions: functions.map(({ name, kind, variables }) => ({
        kind,
        sourceTopic: `${kind}-in`,
        environment: variables,
        service: `projects/${project}/locations/${region}/services/${name}`,
      })),
      republisher: { environment: {}, service: `apps/${project}/services/republisher` },
    }),
  );
}

/** Call it before the command loads. `deploy` then creates only the metrics, and the other checks pass without running. */
export function skipOtherChecks(): void {
  let deployed: Promise<Description> | undefined;
  Deployment.prototype.apply = async function (this: Deployment) {
    deployed ??= deployMetrics(new Google(this.config.project), this.config);
    return { description: await deployed };
  };
  const real = JSON.stringify(`${STEPS}?real`);
  const source = `import * as real from ${real};
export * from ${real};
export function createStepRunner(...args) {
  const step = real.createStepRunner(...args);
  return (name, work) => step(name, /^(create|deploy|metrics|remove)/.test(name) ? work : async () => 'Skipped.');
}`;
  registerHooks({
    load: (url, context, next) =>
      url === STEPS ? { format: 'module', source, shortCircuit: true } : next(url, context),
  });
}
