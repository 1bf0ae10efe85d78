/** Finds what a plan would share with other deployments, or take away from them. */
import { basename } from 'node:path';
import { qualifyName } from '../../config/index.ts';
import type { DeployTarget } from '../deployer.ts';
import type { GoogleProject } from '../google/google-project.ts';
import type { MessageLossRisk } from '../losses.ts';
import {
  changeSubscriptionRemovals,
  nameOf,
  type Plan,
  plannedCreations,
  riskyRemovals,
} from '../plan/plan.ts';
import { isToolkitRange, ownRange } from './terraform-stores.ts';

type Config = DeployTarget['config'];
type Binding = Readonly<{
  role: string;
  members?: readonly string[];
  condition?: Readonly<{ title: string }>;
}>;

/** Finds the resources that the deployment would start to share, and that `--destroy` takes away. */
export const findSharedResources = async (
  google: GoogleProject,
  config: Config,
  plan: Plan,
  peeringRanges: readonly string[],
): Promise<readonly MessageLossRisk[]> => [
  ...(await findUsedQueues(google, plan)),
  ...(await findSharedAccount(google, config, plan)),
  ...findSharedPeering(config, plan, peeringRanges),
];

async function readBindings(
  google: GoogleProject,
  api: 'cloudtasks' | 'cloudresourcemanager',
  path: string,
): Promise<readonly Binding[]> {
  const policy = await google.request('POST', api, `${path}:getIamPolicy`, {
    options: { requestedPolicyVersion: 3 },
  });
  return (policy?.['bindings'] ?? []) as readonly Binding[];
}

/** `--destroy` removes the grants of the queues that it keeps, so a queue with an enqueuer is not just a leftover. */
async function findUsedQueues(
  google: GoogleProject,
  { resource_changes: changes = [] }: Plan,
): Promise<readonly MessageLossRisk[]> {
  const problems = changes
    .filter(({ type, change }) => type === 'google_cloud_tasks_queue' && change.importing !== undefined)
    .map(async (queue): Promise<readonly MessageLossRisk[]> => {
      const enqueuer = (await readBindings(google, 'cloudtasks', String(queue.change.before?.['id'])))
        .flatMap(({ role, members = [] }) => (role === 'roles/cloudtasks.enqueuer' ? members : []))
        .find((member) => !member.startsWith('deleted:'));
      return enqueuer === undefined
        ? []
        : [
            {
              name: `queues/${nameOf(queue)}`,
              option: 'accept',
              problem: `${enqueuer} uses the existing queue ${nameOf(queue)}, which this deployment would take over and --destroy would empty.`,
              remedy: 'Set `deployment` to an unused name, or remove that grant.',
            },
          ];
    });
  return (await Promise.all(problems)).flat();
}

/** Each deployment gives its account one conditional role on its database, which shows who else uses the account. */
async function findSharedAccount(
  google: GoogleProject,
  config: Config,
  plan: Plan,
): Promise<readonly MessageLossRisk[]> {
  const grant = plan.resource_changes?.find(
    ({ address }) => address === 'module.guarantees.google_project_iam_member.firestore[0]',
  );
  if (config.serviceAccount === undefined || grant?.change.actions.includes('create') !== true) return [];
  const ownTitle = `${qualifyName('guarantees-app', config)}-database`;
  const isShared = (await readBindings(google, 'cloudresourcemanager', `projects/${google.id}`)).some(
    ({ members = [], condition: { title } = { title: '' } }) =>
      /^guarantees-app-(.+-)?database$/.test(title) &&
      title !== ownTitle &&
      members.includes(`serviceAccount:${config.serviceAccount}`),
  );
  return isShared
    ? [
        {
          name: 'serviceAccount',
          option: 'accept',
          problem: `${config.locate(['serviceAccount'])}: another deployment uses this account, and removing either one would revoke roles that both need.`,
          remedy: 'Use another account, or remove serviceAccount.',
        },
      ]
    : [];
}

function findSharedPeering(
  config: Config,
  plan: Plan,
  ranges: readonly string[],
): readonly MessageLossRisk[] {
  const isShared =
    ranges.length > 0 && ranges.every((range) => isToolkitRange(range) && range !== ownRange(config));
  return isShared && plannedCreations(plan, 'google_sql_database_instance').length > 0
    ? [
        {
          name: 'stores/network',
          option: 'accept',
          problem: `${config.locate(['stores', 'network'])}: the network has only the peering range ${ranges.join(', ')}, which is deleted with another deployment.`,
          remedy: 'Use another network, or create the instance yourself and set secret.',
        },
      ]
    : [];
}

/** Returns a topic's subscriptions, except `ownSubscriptions`. Those of other projects keep their full names. */
export async function listOtherSubscriptions(
  google: GoogleProject,
  topic: string,
  ownSubscriptions: readonly string[],
): Promise<readonly string[]> {
  const path = `projects/${google.id}/topics/${encodeURIComponent(topic)}/subscriptions`;
  return ((await google.list<string>('pubsub', path, 'subscriptions')) ?? [])
    .map((name) => (name.startsWith(`projects/${google.id}/`) ? basename(name) : name))
    .filter((name) => !ownSubscriptions.includes(name));
}

/** Adds the other subscriptions to the loss of each deleted topic. */
export async function withOtherSubscriptions(
  google: GoogleProject,
  plan: Plan,
  losses: readonly MessageLossRisk[],
): Promise<readonly MessageLossRisk[]> {
  const deleted = [...riskyRemovals(plan), ...changeSubscriptionRemovals(plan)]
    .filter(({ type }) => type === 'google_pubsub_subscription')
    .map(nameOf);
  return Promise.all(
    losses.map(async (loss) => {
      const topic = /^topics\/(.+)/.exec(loss.name ?? '')?.[1];
      const others = topic === undefined ? [] : await listOtherSubscriptions(google, topic, deleted);
      return others.length === 0
        ? loss
        : { ...loss, problem: `${loss.problem} These receive nothing more: ${others.join(', ')}.` };
    }),
  );
}
