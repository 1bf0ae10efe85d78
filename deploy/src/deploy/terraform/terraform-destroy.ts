/**
 * Implements `deploy --destroy` with Terraform. It applies a root module without resources, so it removes the resources
 * in the Terraform state, regardless of the config file. `removed` blocks name the resources that must not be deleted.
 */
import { rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { shellWord } from '../../../../shared/src/input/index.ts';
import { canDeleteService, deleteService } from '../plan/app-engine.ts';
import type { RemovalProposal, DeployTarget } from '../deployer.ts';
import { RETAINED_DESCRIPTIONS } from '../destroy.ts';
import {
  checkDeadLetterTopics,
  existingSubscriptions,
  listResources,
  requireHandover,
} from '../plan/existing-subscriptions.ts';
import { GoogleProject } from '../google/google-project.ts';
import { deleteRetiredMetrics } from './kept-metrics.ts';
import { listOtherSubscriptions } from './other-deployments.ts';
import {
  DELETION_CONSEQUENCES,
  describeResource,
  nameOf,
  pendingChanges,
  storeModuleOf,
  type Plan,
  withCounts,
} from '../plan/plan.ts';
import { describeKeptGrant, describeRevokedRoles, findKeptGrants } from '../plan/shared-grants.ts';
import { storeSecrets } from '../stores.ts';
import { writeProviderLimit } from './terraform-module.ts';
import { TerraformRoot } from './terraform-root.ts';
import {
  locateState,
  makeStatePrivate,
  type StateResource,
  attributeValues,
  storedLayout,
} from '../plan/terraform-state.ts';
import { deleteInstances, isStoreInstance } from './terraform-stores.ts';
import { print, shortPath } from '../run-tool.ts';

/**
 * Resource types that Terraform removes from its state without deleting them. This module deletes the database, the
 * Postgres and Redis instances and the App Engine service through the REST API, because the provider refuses to delete
 * a resource that its state marks as protected. Firestore field settings are deleted with their database. If the
 * database is kept, they are kept too, so that its records still expire.
 */
const STATE_ONLY_REMOVAL_TYPES =
  /^google_(cloud_tasks_queue|project_iam_custom_role|project_service|(firestore|app_engine|redis|sql)_\w+)$/;

/**
 * Matches an unconditional grant to the App Engine default account, which the user may also have made. A conditional
 * grant always belongs to this toolkit.
 */
const isDefaultAccountGrant = ({ attributes: { member, condition } }: StateResource): boolean =>
  String(member).endsWith('@appspot.gserviceaccount.com') && ((condition ?? []) as unknown[]).length === 0;

export async function proposeRemoval({ config, folder }: DeployTarget): Promise<RemovalProposal | undefined> {
  const root = new TerraformRoot(join(folder, 'terraform-destroy'), locateState(config.path));
  // Deletes the backend settings on exit. Otherwise a manual `terraform apply` in this folder would remove the
  // deployment without asking the user to confirm the project ID.
  process.once('exit', () => rmSync(join(root.folder, 'backend.tf'), { force: true }));
  writeProviderLimit(root);
  print('Running terraform init and terraform plan…');
  const resources = await root.init(false);
  print(`\nTerraform state: ${root.state.name}`);
  if (resources.length === 0) {
    print('  It is empty. If the project still has a deployment, restore its state, or add --with gcloud.');
    return undefined;
  }
  requireOwnState(config, resources);

  const instances = resources.filter(isStoreInstance);
  if (instances.length > 0) makeStatePrivate(root.state);
  const stateOnlyResources = resources.filter(
    (each) => STATE_ONLY_REMOVAL_TYPES.test(each.type) || isDefaultAccountGrant(each),
  );
  const blocks = [
    ...new Set([...stateOnlyResources, ...findKeptGrants(resources)].map(({ block }) => block)),
  ];
  root.write(
    'main.tf',
    blocks
      .map((block) => `removed {\n  from = ${block}\n  lifecycle {\n    destroy = false\n  }\n}\n`)
      .join('\n'),
  );
  const plan = await root.plan();
  requireHandover(config.subscribers, plan);
  requireReleased(config, plan, join(folder, 'terraform'));
  const google = new GoogleProject(config.project);
  const { services, ...removalSummary } = await describeRemoval(google, config, resources, plan);

  const purgeQueues = async (): Promise<void> => {
    for (const id of attributeValues(resources, 'google_cloud_tasks_queue', 'id')) {
      await google.change('POST', 'cloudtasks', `${id}:purge`, {});
    }
  };
  const applyRemoval = async (): Promise<void> => {
    // Deletes the data before `terraform apply`. The apply empties the state, so a rerun after an interruption could no
    // longer find these resources.
    print('Deleting the messages and records, and then the other resources…');
    await purgeQueues();
    for (const service of services) await deleteService(google, service);
    if (removalSummary.database !== undefined) await deleteDatabase(google, removalSummary.database);
    await deleteInstances(google, root, instances);
    const isPlanStale = await deleteRetiredMetrics(google, root, plan);
    await root.apply(isPlanStale || instances.length > 0 ? await root.plan() : plan);
    // Purges the queues again, because the functions may have added tasks before they were deleted.
    await purgeQueues();
  };
  return { ...removalSummary, apply: applyRemoval };
}

/** Throws if the state belongs to another deployment, as it does if two files have the same backend. */
function requireOwnState(config: DeployTarget['config'], resources: readonly StateResource[]): void {
  // The Cloud SQL `instance`, and therefore its grant, may be in another project.
  const otherProject = resources
    .filter(({ block }) => !block.endsWith('.cloud_sql'))
    .map(({ attributes }) => attributes['project'])
    .find((id) => id && id !== config.project);
  if (typeof otherProject === 'string') {
    throw new Error(
      `${config.locate(['project'])}: the state has resources in ${otherProject}, not in ${config.project}. To remove them, set \`project: ${otherProject}\`.`,
    );
  }
  const layout = storedLayout(resources);
  if (layout !== undefined && layout.deployment !== config.deployment) {
    throw new Error(
      `${config.locate(['deployment'])}: the state belongs to the deployment ${layout.deployment ?? 'without a name'}, so nothing was removed. Restore \`deployment\`, or use this deployment's own state.`,
    );
  }
}

/** Throws if the state still owns a topic, database or store that the file marks as the user's. */
export function requireReleased(
  { database, topics, project, stores }: DeployTarget['config'],
  plan: Plan,
  deployFolder: string,
): void {
  const owned = listResources(plan.prior_state?.values?.root_module).filter(({ address, values }) => {
    const name = String(values?.['name']);
    if (address.includes('.google_sql_database_instance.')) return stores.postgres?.secret !== undefined;
    if (address.includes('.google_redis_instance.')) return stores.redis?.secret !== undefined;
    if (address.includes('.google_firestore_database.')) return database.existing && name === database.name;
    return (
      address.includes('.google_pubsub_topic.') &&
      topics[name]?.existing &&
      (topics[name].project ?? project) === project
    );
  });
  if (owned.length === 0) return;
  throw new Error(
    [
      `These are marked as existing or have a \`secret\`, but the Terraform state still owns them: ${owned.map(({ values }) => values?.['name']).join(', ')}. Nothing was changed.`,
      'To keep them, run this command and try again. In a new clone, first run `deploy --dry-run` to create the folder.',
      `  terraform -chdir=${shellWord(shortPath(deployFolder))} state rm -backup=previous.tfstate ${owned.map(({ address }) => shellWord(storeModuleOf(address) ?? address)).join(' ')}`,
    ].join('\n'),
  );
}

async function deleteDatabase(google: GoogleProject, name: string): Promise<void> {
  const path = `projects/${google.id}/databases/${name}`;
  const disableProtectionPatch = { deleteProtectionState: 'DELETE_PROTECTION_DISABLED' };
  await google.change(
    'PATCH',
    'firestore',
    `${path}?updateMask=deleteProtectionState`,
    disableProtectionPatch,
  );
  // Like gcloud, this does not wait for the delete operation, which lasts until Google has erased every document.
  await google.request('DELETE', 'firestore', path);
}

/** `services` are the App Engine services to delete. */
async function describeRemoval(
  google: GoogleProject,
  config: DeployTarget['config'],
  resources: readonly StateResource[],
  plan: Plan,
): Promise<Omit<RemovalProposal, 'apply'> & Readonly<{ services: readonly string[] }>> {
  const deletedResources = pendingChanges(plan);
  const deletedNamesOf = (type: string) => deletedResources.filter((each) => each.type === type).map(nameOf);
  const subscriptions = deletedNamesOf('google_pubsub_subscription');
  const [database] = attributeValues(resources, 'google_firestore_database', 'name');
  const topics = await Promise.all(
    deletedNamesOf('google_pubsub_topic')
      .toSorted()
      .map(async (name) => ({ name, detached: await listOtherSubscriptions(google, name, subscriptions) })),
  );
  const otherDeletions = deletedResources
    .filter(({ type }) => !/^google_pubsub_(subscription|topic)$/.test(type))
    .map(describeResource);

  const appServices = attributeValues(resources, 'google_app_engine_standard_app_version', 'service');
  const canDelete = await Promise.all(appServices.map(async (service) => canDeleteService(google, service)));
  const services = appServices.filter((_, index) => canDelete[index]);
  const hasApp =
    appServices.length > 0 || resources.some(({ type }) => type === 'google_app_engine_application');
  return {
    subscriptions,
    topics,
    queues: attributeValues(resources, 'google_cloud_tasks_queue', 'name'),
    database,
    instances: resources.filter(isStoreInstance).map(({ type, attributes }) => {
      const product = type === 'google_redis_instance' ? 'Redis' : 'Cloud SQL';
      return `${product} instance ${String(attributes['name'])}: ${DELETION_CONSEQUENCES[type]}`;
    }),
    services,
    others: [
      ...services.map((service) => `App Engine service ${service}`),
      ...otherDeletions.flatMap(({ text, isNamed }) => (isNamed ? [text] : [])).toSorted(),
      ...withCounts(otherDeletions.flatMap(({ text, isNamed }) => (isNamed ? [] : [text]))),
    ],
    warnings: [
      ...(await checkDeadLetterTopics(google, plan)).map(
        ({ problem, remedy }) => `Warning: ${problem} ${remedy}`,
      ),
      ...describeRevokedRoles(plan),
    ],
    kept: [
      ...attributeValues(resources, 'google_firestore_field', 'database')
        .filter((name) => name !== database)
        .map(RETAINED_DESCRIPTIONS.database),
      ...Object.entries(config.topics).flatMap(([name, { existing }]) =>
        existing && !topics.some((topic) => topic.name === name) ? [RETAINED_DESCRIPTIONS.topic(name)] : [],
      ),
      ...existingSubscriptions(config.subscribers).map(RETAINED_DESCRIPTIONS.subscription),
      ...findKeptGrants(resources).map(describeKeptGrant),
      ...storeSecrets(config).map(RETAINED_DESCRIPTIONS.store),
      ...attributeValues(resources, 'google_service_networking_connection', 'network').map(
        (network) =>
          `the private services connection of the network ${basename(network)}, because other instances may use it`,
      ),
      ...appServices
        .filter((service) => service !== 'default' && !services.includes(service))
        .map((service) => `the App Engine service ${service}, because it has a version of your own`),
      ...(hasApp ? [RETAINED_DESCRIPTIONS.app] : []),
      ...(resources.some(isDefaultAccountGrant) ? [RETAINED_DESCRIPTIONS.defaultAccountGrants] : []),
      ...attributeValues(resources, 'google_project_iam_custom_role', 'role_id').map(
        RETAINED_DESCRIPTIONS.role,
      ),
      RETAINED_DESCRIPTIONS.apis,
    ],
  };
}
