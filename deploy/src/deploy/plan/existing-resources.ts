/**
 * Compares a Terraform plan with the project's existing resources. This finds conflicts that Terraform would only
 * report halfway through an apply.
 */
import { isChangeSubscription } from '../../../../shared/src/config/index.ts';
import { warnAboutAccounts } from '../google/quotas.ts';
import type { Api, GoogleProject } from '../google/google-project.ts';
import {
  changeConsumerOf,
  DEPLOYMENT_LABEL,
  plannedCreations,
  nameOf,
  PENDING_LABEL,
  type Plan,
  type ResourceChange,
} from './plan.ts';

/** A resource that Terraform takes into its state instead of creating it. */
export type TerraformImport = Readonly<{ address: string; id: string }>;

type ExistingResource = Readonly<{
  retryConfig?: Readonly<{ maxAttempts?: number }>;
  deleted?: boolean;
  filter?: string;
  labels?: Readonly<Record<string, string>>;
}>;

type ResourceKind = Readonly<{
  api: Api;
  path: (resource: ResourceChange) => string;
  /** Whether `--destroy` or an interrupted deployment left this resource behind. */
  isLeftover?: (existingResource: ExistingResource, resource: ResourceChange) => boolean;
}>;

/** Matches the address of a function's source subscription, which `--adopt` cannot take over. */
const FUNCTION_SUBSCRIPTION = /\.module\.functions\[.*\.google_pubsub_subscription\.push$/;

const plannedAttribute = ({ change }: ResourceChange, key: string): string => String(change.after?.[key]);
const inCollection = (collection: string) => (resource: ResourceChange) =>
  `${collection}/${encodeURIComponent(nameOf(resource))}`;
const inLocation = (collection: string) => (resource: ResourceChange) =>
  `locations/${plannedAttribute(resource, 'location')}/${collection}/${nameOf(resource)}`;
const hasSameDeployment = ({ labels = {} }: ExistingResource, { change }: ResourceChange): boolean =>
  labels[DEPLOYMENT_LABEL] ===
  (change.after?.['effective_labels'] as ExistingResource['labels'])?.[DEPLOYMENT_LABEL];
const isPending = (existing: ExistingResource, resource: ResourceChange): boolean =>
  PENDING_LABEL in (existing.labels ?? {}) && hasSameDeployment(existing, resource);
/** Terraform itself creates NAME-schedule-changes, and may be stopped before it saves the state. */
const isLeftoverSubscription = (existing: ExistingResource, resource: ResourceChange): boolean =>
  changeConsumerOf(resource) === undefined
    ? isPending(existing, resource)
    : isChangeSubscription({ name: nameOf(resource), filter: existing.filter }) &&
      hasSameDeployment(existing, resource);

const RESOURCE_KINDS: Readonly<Record<string, ResourceKind>> = {
  google_pubsub_subscription: {
    api: 'pubsub',
    path: inCollection('subscriptions'),
    isLeftover: isLeftoverSubscription,
  },
  google_pubsub_topic: { api: 'pubsub', path: inCollection('topics'), isLeftover: isPending },
  google_firestore_database: { api: 'firestore', path: inCollection('databases') },
  google_cloud_tasks_queue: {
    api: 'cloudtasks',
    path: inLocation('queues'),
    // Queues have no labels, so this toolkit's queues are recognized by their attempt limit, which differs from
    // Google's default of 100.
    isLeftover: ({ retryConfig }, { change }) =>
      (change.after?.['retry_config'] as { max_attempts: number }[] | undefined)?.[0]?.max_attempts ===
      retryConfig?.maxAttempts,
  },
  google_cloud_run_v2_service: { api: 'run', path: inLocation('services') },
  google_cloud_run_v2_worker_pool: { api: 'run', path: inLocation('workerPools') },
  google_project_iam_custom_role: {
    api: 'iam',
    path: (role) => `roles/${plannedAttribute(role, 'role_id')}`,
    isLeftover: () => true,
  },
};

/**
 * Returns the resources that an earlier deployment left behind and that the plan would create again. Throws if any
 * other resource that the plan would create already exists, because the state is then lost or the name is taken.
 * `stateName` describes the state's location in that error.
 */
export async function findLeftovers(
  google: GoogleProject,
  plan: Plan,
  stateName: string,
): Promise<readonly TerraformImport[]> {
  const resourceLookups = Object.entries(RESOURCE_KINDS).flatMap(([type, { api, path, isLeftover }]) =>
    plannedCreations(plan, type).map(async (resource) => {
      const id = `projects/${google.id}/${path(resource)}`;
      const existingResource = await google.get<ExistingResource>(api, id);
      // A soft-deleted IAM role is not a conflict, because the Terraform provider restores it automatically.
      if (existingResource === undefined || existingResource.deleted === true) return [];
      const owner = existingResource.labels?.[DEPLOYMENT_LABEL];
      return {
        address: resource.address,
        id: decodeURIComponent(id),
        description: `${path(resource)}${owner === undefined ? '' : ` (deployment ${owner})`}`,
        isLeftover: isLeftover?.(existingResource, resource),
      };
    }),
  );
  const existingResources = (await Promise.all(resourceLookups)).flat();
  const takenResources = existingResources.filter(({ isLeftover }) => isLeftover !== true);
  const conflicts = [
    ...takenResources.map(({ description }) => description),
    ...(await findTakenAccounts(google, plan)).map((id) => `serviceAccounts/${id}`),
  ];
  if (conflicts.length === 0) return existingResources;
  throw new Error(
    [
      `These resources exist in ${google.id} but not in the Terraform state, so nothing was deployed:`,
      ...conflicts.map((conflict) => `  ${conflict}`),
      `If you deployed them with this command, the state (${stateName}) is lost or out of date. Restore it, and do not delete them: they may hold messages.`,
      'If you deployed them with gcloud, add --with gcloud.',
      'If another config file deployed them, add `deployment: NAME` to this file, with a name that is new in the project.',
      takenResources.some(({ address }) => FUNCTION_SUBSCRIPTION.test(address))
        ? "If you created a function's subscription yourself, label it as in docs/deploy/functions.md#add-a-function-to-a-live-subscription. To take over any other subscription of your own with its backlog, add --adopt NAME."
        : 'To take over a subscription of your own with its backlog, add --adopt NAME.',
      'Otherwise, mark a topic, a subscriber or the database with `existing: true`, give a function, subscriber or service another name, or use another project.',
    ].join('\n'),
  );
}

/** Returns the IDs of the accounts that the plan creates, and of those that exist if it creates any. */
async function listAccounts(
  google: GoogleProject,
  plan: Plan,
): Promise<Readonly<Record<'planned' | 'existing', readonly string[]>>> {
  const planned = plannedCreations(plan, 'google_service_account').map(nameOf);
  const path = `projects/${google.id}/serviceAccounts?pageSize=100`;
  const accounts = planned.length === 0 ? [] : await google.list<{ email?: string }>('iam', path, 'accounts');
  return { planned, existing: (accounts ?? []).map(({ email = '' }) => email.replace(/@.*/, '')) };
}

async function findTakenAccounts(google: GoogleProject, plan: Plan): Promise<readonly string[]> {
  const { planned, existing } = await listAccounts(google, plan);
  return planned.filter((id) => existing.includes(id));
}

export async function checkAccountQuota(google: GoogleProject, plan: Plan): Promise<readonly string[]> {
  const { planned, existing } = await listAccounts(google, plan);
  return warnAboutAccounts(google.id, existing.length, planned.length);
}
