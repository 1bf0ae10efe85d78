/** The lines that `deploy` prints after a deployment. */
import type { Config } from '../config/index.ts';
import { shellWord } from '../../../shared/src/input/index.ts';
import { logCommand, trafficCommand } from './google/cloud-run.ts';
import type { DeployResult } from './deployer.ts';
import { describeConnections } from './stores.ts';

/** `rollbackGrants` has, by service, the commands that its previous revision needs before it can start. */
export type ReleaseResult = DeployResult &
  Readonly<{ rollbackGrants?: ReadonlyMap<string, readonly string[]> }>;

export function describeDeployment(config: Config, result: ReleaseResult): readonly string[] {
  const { services = {}, deskUrl, previousRevisions = {} } = result;
  const publicAccess = config.ingress === undefined ? 'public' : `public, with ingress ${config.ingress}`;
  const serviceLines = Object.entries(services).flatMap(([name, { url, service_account: account }]) => {
    const access = config.services[name]?.public === true ? publicAccess : 'private';
    const previous = new Map(Object.entries(previousRevisions)).get(name);
    const rollback = [...(result.rollbackGrants?.get(name) ?? []), trafficCommand(config, name, previous)];
    return [
      `  ${name}: ${url === null ? 'always on, without a URL' : `${url} (${access})`}`,
      `    runs as ${account}`,
      `    read its log: ${logCommand(config, name)}`,
      ...(previous === undefined ? [] : [`    roll back to ${previous}: ${rollback.join(' && ')}`]),
    ];
  });
  return [
    ...(serviceLines.length === 0 ? [] : ['\nServices:', ...serviceLines]),
    ...(typeof deskUrl === 'string' ? [`\nDesk: ${deskUrl}`] : []),
    ...describeOwnCode(config, result),
  ];
}

/** Describes the settings for programs that the user runs. It is empty if services run every subscriber. */
function describeOwnCode(
  config: Config,
  { serviceAccount, environment, secrets }: DeployResult,
): readonly string[] {
  const services = Object.values(config.services);
  const unlisted = Object.keys(config.subscribers).filter((name) =>
    services.every(({ subscribers }) => !subscribers.includes(name)),
  );
  if (services.length > 0 && unlisted.length === 0) return [];
  const introduction = services.length === 0 ? '' : `No service runs ${unlisted.join(', ')}. `;
  const account = typeof serviceAccount === 'string' ? ` as ${serviceAccount}` : '';
  return [
    `\n${introduction}Run your own code${account} with these variables:`,
    ...Object.entries(environment).map(([name, value]) => `  ${name}=${shellWord(value)}`),
    ...describeConnections(config, secrets),
    ...(serviceAccount === null
      ? ['To give that code access, list its account in `publishers` or `readers`, or set `serviceAccount`.']
      : []),
  ];
}
