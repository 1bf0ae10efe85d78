/** Finds an App Engine dispatch rule that would send delayed messages to another service than the republisher. */
import { type Config, deriveTopology, isRepublisherOnCloudRun } from '../config/index.ts';
import type { GoogleProject } from './google/google-project.ts';
import type { MessageLossRisk } from './losses.ts';
import { servesRepublisher } from './plan/app-engine.ts';

export type AppEngineApp = Readonly<{
  locationId: string;
  defaultHostname?: string;
  dispatchRules?: readonly Readonly<{ domain?: string; path: string; service: string }>[];
}>;

/** The path to which Cloud Tasks sends a delayed message. */
const REPUBLISH_PATH = '/republish';

export const usesAppEngine = (config: Config): boolean =>
  deriveTopology(config).republisher !== undefined && !isRepublisherOnCloudRun(config);

/** Returns undefined if the tasks reach `service`. The repair works only once that service exists. */
export function findRerouting(
  app: AppEngineApp | undefined,
  service: string,
): Readonly<{ problem: string; repair: string }> | undefined {
  const prefixes = [`${service}.`, `${service}-dot-`, ...(service === 'default' ? [''] : [])];
  const hosts = prefixes.map((prefix) => `${prefix}${app?.defaultHostname}`);
  // The first matching rule applies.
  const rule = app?.dispatchRules?.find(
    ({ domain = '*', path }) => matches(path, REPUBLISH_PATH) && hosts.some((host) => matches(domain, host)),
  );
  if (rule === undefined || rule.service === service) return undefined;
  return {
    problem: `App Engine dispatch rule "${rule.domain ?? '*'}${rule.path}" may send delayed messages to the service "${rule.service}", where each 2xx response loses a message.`,
    repair: `Route "*${REPUBLISH_PATH}" to "${service}" in the first rule of dispatch.yaml, and run \`gcloud app deploy dispatch.yaml\`.`,
  };
}

/**
 * A republisher that already serves is left to the preflight's warning, so that the rule does not block a hotfix. The
 * preflight also reports an app that cannot be read.
 */
export async function findReroutedDelays(
  google: GoogleProject,
  config: Config,
): Promise<readonly MessageLossRisk[]> {
  if (!usesAppEngine(config)) return [];
  const { service } = config.republisher;
  const app = await google
    .forOptionalCalls()
    .get<AppEngineApp>('appengine', `apps/${google.id}`)
    .catch(() => undefined);
  const rerouting = findRerouting(app, service);
  if (rerouting === undefined || (await servesRepublisher(google, service))) return [];
  return [
    {
      name: 'republisher',
      option: 'accept',
      problem: `The ${rerouting.problem}`,
      remedy: `Limit that rule to your own domain, or deploy with Terraform and \`republisher: { platform: cloud-run }\`. Otherwise, deploy before anything delays a message, and repair the rules once the service "${service}" exists: ${rerouting.repair}`,
    },
  ];
}

/** A dispatch rule's domain may start with a wildcard, and its path may end with one. */
function matches(pattern: string, text: string): boolean {
  const [start = '', end] = pattern.split('*');
  return end === undefined ? text === start : text.startsWith(start) && text.endsWith(end);
}
