/** The lines that `deploy` prints after a deployment. */
import type { Config } from '../../config-loader/index.ts';
import { shellWord } from '../../input/index.js';
import type { DeployResult } from './deployer.ts';
import { describeConnections, describeMigration } from './stores.ts';

export function describeDeployment(config: Config, result: DeployResult): readonly string[] {
  const { services = {}, deskUrl, secrets } = result;
  const serviceLines = Object.entries(services).flatMap(([name, { url, service_account: account }]) => {
    const access = config.services[name]?.public === true ? 'public' : 'private';
    return [
      `  ${name}: ${url === null ? 'always on, without a URL' : `${url} (${access})`}`,
      `    runs as ${account}`,
    ];
  });
  return [
    ...(serviceLines.length === 0 ? [] : ['\nServices:', ...serviceLines]),
    ...(typeof deskUrl === 'string' ? [`\nDesk: ${deskUrl}`] : []),
    ...describeOwnCode(config, result),
    ...describeMigration(config, secrets),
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
  const account = serviceAccount === undefined ? '' : ` as ${serviceAccount}`;
  return [
    `\n${introduction}Run your own code${account} with these variables:`,
    ...Object.entries(environment).map(([name, value]) => `  ${name}=${shellWord(value)}`),
    ...describeConnections(config, secrets),
  ];
}
