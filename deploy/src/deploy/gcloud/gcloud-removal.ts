/**
 * Implements `deploy --destroy --with gcloud`. First, `gcloud.sh --destroy` removes the running components. This module
 * then deletes the data that the script keeps, and any resources of previously retired functions.
 *
 * There is no state file, so most resources are recognized by name. The resources that identify the deployment are deleted
 * last.
 */
import { basename } from 'node:path';
import { deriveTopology } from '../../config/index.ts';
import type { RemovalProposal, DeployTarget } from '../deployer.ts';
import { RETAINED_DESCRIPTIONS } from '../destroy.ts';
import { findDatabaseGrants } from './gcloud-access.ts';
import { gcloudArguments, gcloudVariables } from './gcloud-arguments.ts';
import { listChangeSubscriptions } from './gcloud-changes.ts';
import { findEmailChannels } from './gcloud-channel.ts';
import {
  declaredSubscriptions,
  deployedLayout,
  type Inventory,
  layoutOf,
  listAccounts,
  readInventory,
  regionOf,
  assertNotManagedByTerraform,
  variablesOf,
} from './gcloud-inventory.ts';
import {
  BUILD_ACCOUNT,
  PRODUCT_NAME,
  REPUBLISHER_TASKS_ROLE,
  type ResourceNames,
  namesOf,
  topicsOf,
} from './gcloud-names.ts';
import { checkLocationUnchanged, deleteLocationRecord, hasLocationRecord } from './gcloud-location-record.ts';
import { checkOwnership, findForeignSubscriptions } from './gcloud-ownership.ts';
import { type DeletableResource, GcloudProject } from './gcloud-project.ts';
import { removeProjectGrants } from './gcloud-project-grants.ts';
import { clearGrants } from './gcloud-record.ts';
import { findDatabase, findTopics, otherReadersOf } from './gcloud-removed-data.ts';
import { compareLayouts } from '../losses.ts';
import { print, runTool } from '../run-tool.ts';
import { storeSecrets } from '../stores.ts';

type Config = DeployTarget['config'];

/** The dashboard's log-based metrics. Terraform's metrics end in a hash. */
const METRIC_NAME = /^pubsub_guarantees_(dropped|held|held_wait|lateness)$/;

/** A resource without data, and the gcloud command that deletes it. */
export async function proposeRemoval({
  config,
  writePackages,
}: DeployTarget): Promise<RemovalProposal | undefined> {
  await checkLocationUnchanged(config);
  const project = new GcloudProject(config.project);
  const [inventory, accounts] = await Promise.all([readInventory(project), listAccounts(project)]);
  const resourceNames = namesOf(config, accounts, inventory);
  const functions = findFunctions(config, inventory, resourceNames);
  const deployedConfig = { ...config, desk: resourceNames.hasDesk };
  // The warnings are dropped, because an interrupted removal leaves resources whose owner is unclear.
  await checkOwnership(project, deployedConfig, inventory, 'destroy');
  const foreign = findForeignSubscriptions(deployedConfig, inventory, resourceNames.subscriptions);
  // Another file or a run of the script may have declared a subscription too.
  const { named = [], unnamed = [] } = Object.groupBy(declaredSubscriptions(inventory).keys(), (id) =>
    Object.hasOwn(config.subscriptions, id) ? 'named' : 'unnamed',
  );
  const subscriptions = [
    ...new Set([
      ...listChangeSubscriptions(inventory, resourceNames.functions),
      ...resourceNames.subscriptions,
      ...named,
    ]),
  ].filter((name) => inventory.subscriptions.has(name) && !foreign.includes(name));
  const derivedNames = resourceNames.topics.filter((name) => !foreign.includes(name));
  const { deleted: topics, kept: keptTopics } = findTopics(config, inventory, derivedNames, subscriptions);
  const derivedTopics = topics.filter((name) => derivedNames.includes(name));
  // Looks for service accounts that prove a gcloud deployment. The config file's topics, the database and the build
  // account are not proof, because Terraform may have created them.
  const hasAccounts = resourceNames.accounts.some(
    (id) => accounts.has(id) && (id !== BUILD_ACCOUNT || hasLocationRecord(config)),
  );
  if (functions.length + subscriptions.length + derivedTopics.length === 0 && !hasAccounts) return undefined;

  const { existing } = topicsOf(config);
  assertNotManagedByTerraform(
    'subscription',
    subscriptions.map((name) => inventory.subscriptions.get(name)),
  );
  assertNotManagedByTerraform(
    'topic',
    topics.map((name) => inventory.topics.get(name)),
    'Mark it with `existing: true` to keep it.',
  );
  const [deletableResources, metrics, queues, database, app] = await Promise.all([
    findDeletableResources(project, config, resourceNames),
    findMetrics(project),
    findQueues(project, config, resourceNames),
    findDatabase(project, config),
    resourceNames.hasRepublisher ? findApp(project, config) : { parts: [], kept: [] },
  ]);

  const applyRemoval = async (): Promise<void> => {
    const packages = await writePackages();
    // Passes `default` as the republisher's App Engine service, so that the script deletes no service. It would delete
    // any other service, even one that has the user's own versions.
    const options = { ...deployedConfig, republisher: { ...config.republisher, service: 'default' } };
    print('Removing the functions, accounts and grants. This takes some minutes…');
    await runTool('bash', [packages.script, ...gcloudArguments(options, packages.folder), '--destroy'], {
      env: { ...project.env, ...gcloudVariables(config) },
    });
    print('Deleting the messages and records…');
    for (const name of queues.emptied)
      await project.run('tasks', 'queues', 'purge', name, `--location=${config.region}`);
    if (database.deleted !== undefined) {
      await project.run(
        'firestore',
        'databases',
        'update',
        `--database=${database.deleted}`,
        '--no-delete-protection',
      );
      await project.run('firestore', 'databases', 'delete', `--database=${database.deleted}`);
    }
    // The script has already deleted the subscriptions for the changes to schedules.
    for (const name of subscriptions) await project.runIfPresent('pubsub', 'subscriptions', 'delete', name);
    for (const name of topics) await project.run('pubsub', 'topics', 'delete', name);
    for (const name of metrics)
      await project.runIfPresent('logging', 'metrics', 'delete', name).catch((error: Error) => {
        print(`Warning: the log-based metric ${name} was not deleted. ${error.message}`);
      });
    await removeProjectGrants(project, resourceNames);
    if (database.deleted === undefined)
      await clearGrants(project, config).catch((error: Error) => {
        print(`Warning: the record of grants was not cleared. ${error.message}`);
      });
    for (const { command } of [
      ...app.parts,
      ...(await findDatabaseGrants(project, config)),
      ...(await findDeletableResources(project, config, resourceNames)),
    ]) {
      await project.runIfPresent(...command);
    }
    deleteLocationRecord(config);
  };
  return {
    subscriptions,
    topics: topics.map((name) => ({ name, detached: otherReadersOf(name, inventory, subscriptions) })),
    queues: queues.emptied,
    database: database.deleted,
    others: [
      ...functions.map((name) => `function ${name}`),
      ...[...app.parts, ...deletableResources].map(({ title }) => title),
      ...metrics.map((name) => `log-based metric ${name}`),
    ],
    kept: [
      ...foreign.map((name) => `the subscription ${name}, which serves another program`),
      ...unnamed.map((name) => `the subscription ${name}, which this file does not declare`),
      ...keptTopics,
      ...queues.kept,
      ...database.kept,
      ...storeSecrets(config).map(RETAINED_DESCRIPTIONS.store),
      ...existing.filter((name) => inventory.topics.has(name)).map(RETAINED_DESCRIPTIONS.topic),
      ...(resourceNames.functions.some(
        (name) => name !== 'desk-worker' && !Object.hasOwn(config.functions, name),
      )
        ? ['any topic that only a retired function used, because the file no longer names it']
        : []),
      ...app.kept,
      RETAINED_DESCRIPTIONS.apis,
    ],
    apply: async () =>
      applyRemoval().catch((cause: unknown) => {
        throw new Error(
          `${(cause as Error).message}\nThe removal stopped. Fix this error and repeat the command to continue.`,
          { cause },
        );
      }),
  };
}

/**
 * Returns the names of the deployed functions. Throws if they do not match the config file, because the removal would
 * then delete the wrong resources.
 */
function findFunctions(
  config: Config,
  inventory: Inventory,
  resourceNames: ResourceNames,
): readonly string[] {
  const sameNameFunctions = inventory.otherFunctions.filter(
    (each) => regionOf(each) === config.region && resourceNames.functions.includes(basename(each.name)),
  );
  const functions = [...inventory.functions, ...sameNameFunctions];
  assertNotManagedByTerraform('function', functions);
  const foreignFunction = sameNameFunctions.find((each) => !('DESK_DESCRIPTION' in variablesOf(each)));
  if (foreignFunction !== undefined) {
    throw new Error(
      `The function "${basename(foreignFunction.name)}" in ${config.project} runs another program, so nothing was removed. Check the project and the function names in the file.`,
    );
  }
  const desiredLayout = layoutOf(config, deriveTopology(config));
  const changes = compareLayouts(
    deployedLayout({ ...inventory, subscriptions: new Map() }, desiredLayout),
    desiredLayout,
  );
  if (changes.length > 0) {
    throw new Error(
      [
        'The file differs from the deployment, so nothing was removed. Restore the file that was deployed.',
        ...changes.map(({ problem }) => `  ${problem}`),
      ].join('\n'),
    );
  }
  return functions.map(({ name }) => basename(name));
}

async function findDeletableResources(
  project: GcloudProject,
  config: Config,
  resourceNames: ResourceNames,
): Promise<readonly DeletableResource[]> {
  const locationFlag = `--location=${config.region}`;
  const findMonitoringResources = async (
    resourceType: string,
    gcloudCommandPrefix: readonly string[],
    isToolkitTitle: (title: string) => boolean,
  ) => {
    const rows = await project
      .rows('monitoring', 'name,displayName', ...gcloudCommandPrefix, 'list')
      .catch((error: unknown) => {
        // Ignores a permission error if alerts are disabled, because the user then needs no Cloud Monitoring role.
        if (config.alerts === false && /PERMISSION_DENIED|not have permission/.test(String(error))) return [];
        throw error;
      });
    return rows.flatMap(([name = '', title = '']) =>
      isToolkitTitle(title)
        ? [{ title: `${resourceType} "${title}"`, command: [...gcloudCommandPrefix, 'delete', name] }]
        : [],
    );
  };
  const [jobs, alerts, dashboards, channels, accounts] = await Promise.all([
    project.ids('cloudscheduler', 'scheduler', 'jobs', 'list', locationFlag),
    findMonitoringResources('alert', ['alpha', 'monitoring', 'policies'], (title) =>
      title.startsWith(`${PRODUCT_NAME}: `),
    ),
    findMonitoringResources('dashboard', ['monitoring', 'dashboards'], (title) => title === PRODUCT_NAME),
    findEmailChannels(project).catch((error: unknown) => {
      // Without `alerts.email`, the user needs no permission for channels.
      if (config.alerts === false || config.alerts.email === undefined) return [];
      throw error;
    }),
    listAccounts(project),
  ]);
  return [
    ...resourceNames.functions
      .map((name) => `${name}-sweep`)
      .filter((job) => jobs.includes(job))
      .map((job) => ({
        title: `Scheduler job ${job}`,
        command: ['scheduler', 'jobs', 'delete', job, locationFlag],
      })),
    ...alerts,
    ...dashboards,
    ...channels,
    ...resourceNames.accounts.flatMap((id) => {
      const email = accounts.get(id)?.email;
      return email === undefined
        ? []
        : [{ title: `service account ${id}`, command: ['iam', 'service-accounts', 'delete', email] }];
    }),
  ];
}

/** A failure is ignored, because a deployer needs no permission for metrics. */
async function findMetrics(project: GcloudProject): Promise<readonly string[]> {
  const rows = await project
    .rows('logging', 'name,description', 'logging', 'metrics', 'list')
    .catch(() => []);
  return rows.flatMap(([name = '', description]) =>
    METRIC_NAME.test(name) && description?.startsWith(`${PRODUCT_NAME}: `) ? [name] : [],
  );
}

async function findQueues(project: GcloudProject, config: Config, { hasRepublisher }: ResourceNames) {
  const existingIds = await project.ids(
    'cloudtasks',
    'tasks',
    'queues',
    'list',
    `--location=${config.region}`,
  );
  // The queue wake may also serve another program, and it drops this deployment's tasks after five attempts.
  const emptied = hasRepublisher && existingIds.includes('delay') ? ['delay'] : [];
  const kept = ['delay', 'wake'].filter((name) => existingIds.includes(name) && !emptied.includes(name));
  return { emptied, kept: kept.map((name) => `the queue ${name}, unchanged`) };
}

async function findApp(project: GcloudProject, { republisher: { service } }: Config) {
  const [versions, roles] = await Promise.all([
    service === 'default' ? [] : project.appVersions(service, 'all'),
    project.ids('iam', 'iam', 'roles', 'list'),
  ]);
  const hasForeignVersions = versions.some(({ isOurs }) => !isOurs);
  const serviceResource: DeletableResource = {
    title: `App Engine service ${service}`,
    command: ['app', 'services', 'delete', service],
  };
  return {
    parts: versions.length === 0 || hasForeignVersions ? [] : [serviceResource],
    kept: [
      ...(hasForeignVersions
        ? [`the App Engine service ${service}, because it has versions of another program`]
        : []),
      ...(roles.includes(REPUBLISHER_TASKS_ROLE)
        ? [
            RETAINED_DESCRIPTIONS.role(REPUBLISHER_TASKS_ROLE),
            RETAINED_DESCRIPTIONS.app,
            RETAINED_DESCRIPTIONS.defaultAccountGrants,
          ]
        : []),
    ],
  };
}
