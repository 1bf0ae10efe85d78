/** Checks the endpoints of proxies before a subscription switches to them. It only reads, because the user owns them. */
import {
  checkEndpointGrant,
  checkEndpointIngress,
  type EndpointService,
  explainUnknownEndpoint,
  type IamPolicy,
  invokerGrantCommand,
  locateEndpoint,
  sharesHost,
  urlsOfService,
} from '../../../../shared/src/config/index.ts';
import type { DeployTarget } from '../deployer.ts';
import { isUnavailable } from '../google/google-errors.ts';
import type { GoogleProject } from '../google/google-project.ts';
import { type Plan, plannedCreations } from './plan.ts';

type EndpointReview = Readonly<{
  notes: readonly string[];
  /** The Terraform addresses of the accounts that must exist and get their grants before a subscription switches. */
  missingAccounts: readonly string[];
  grantCommands: readonly string[];
}>;

/** Throws if the endpoint of an adopter would reject its proxy, unless it needs only a grant to a new account. */
export async function reviewEndpoints(
  google: GoogleProject,
  { config, adopters = [] }: Pick<DeployTarget, 'config' | 'adopters'>,
  projectNumber: string,
  plan: Plan,
): Promise<EndpointReview> {
  const [notes, errors, missingAccounts, grantCommands]: [string[], string[], string[], string[]] = [
    [],
    [],
    [],
    [],
  ];
  for (const [name, { url, subscribers }] of Object.entries(config.services)) {
    if (url === undefined) continue;
    const isAdopting = subscribers.some((each) => adopters.includes(each));
    const account = config.serviceAccount ?? `${name}-run@${config.project}.iam.gserviceaccount.com`;
    const origin = typeof url === 'string' ? new URL(url).origin : undefined;
    const client = isAdopting ? google : google.forOptionalCalls();
    const endpoint = await readEndpoint(client, origin, { ...config, projectNumber }).catch(
      (error: unknown) => {
        if (isAdopting && isUnavailable(error)) throw error;
        return (error as Error).message.replaceAll('\n', ' ');
      },
    );
    if (typeof endpoint === 'string') {
      notes.push(
        `The endpoint of ${name} was not checked. ${endpoint} It must accept requests from ${account}, which are not internal traffic. For a private Cloud Run service, run this once the account exists:\n  ${invokerGrantCommand(account)}`,
      );
      continue;
    }
    const [ingress, grant] = [checkEndpointIngress(endpoint), checkEndpointGrant(endpoint, account)];
    const command = invokerGrantCommand(account, endpoint.name);
    const address = `module.guarantees.google_service_account.services["${name}"]`;
    const isNew = plannedCreations(plan, 'google_service_account').some((each) => each.address === address);
    const place = config.locate(['services', name, 'url']);
    if (ingress.status !== 'ok')
      (isAdopting ? errors : notes).push(`${place}: ${ingress.text}\n  ${ingress.remedy}`);
    if (grant.status === 'ok') continue;
    const problem = `${place}: ${grant.text} To grant the role${isNew ? ' once the account exists' : ''}, run:\n  ${command}`;
    if (!isAdopting || grant.status === 'skipped') notes.push(problem);
    else if (isNew) {
      missingAccounts.push(address);
      grantCommands.push(command);
      notes.push(
        `${problem}\nThis run only creates the account and its prerequisites. The next run applies the rest of the plan.`,
      );
    } else errors.push(problem);
  }
  if (errors.length > 0) throw new Error([...errors, 'Nothing was deployed.'].join('\n'));
  return { notes, missingAccounts, grantCommands };
}

async function readEndpoint(
  google: GoogleProject,
  origin: string | undefined,
  home: Parameters<typeof locateEndpoint>[1],
): Promise<Parameters<typeof checkEndpointIngress>[0]> {
  const name = origin && locateEndpoint(origin, home);
  const service = name && (await google.get<EndpointService>('run', name));
  if (!origin || !name || !service || !sharesHost(origin, urlsOfService(service)))
    throw new Error(explainUnknownEndpoint(origin));
  const ignoreDenial = (error: unknown): undefined => {
    if (isUnavailable(error)) throw error;
  };
  const [policy, projectPolicy] = await Promise.all([
    google.get<IamPolicy>('run', `${name}:getIamPolicy`).catch(ignoreDenial),
    google
      .request('POST', 'cloudresourcemanager', `projects/${google.id}:getIamPolicy`, {})
      .catch(ignoreDenial),
  ]);
  return { name, service, policy, projectPolicy };
}
