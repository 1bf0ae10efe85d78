/**
 * Checks the resources that the config file names but `deploy` does not create. A problem is certain only if a deployed
 * part uses the resource, because the user's own programs may start later.
 */
import { accountLists, deriveTopology } from '../../config/index.ts';
import { DECLARABLE_STORES, type DeclarableStore } from '../../../../shared/src/config/index.ts';
import { findObstacles, type Subscription } from '../plan/adoption.ts';
import type { DeployTarget } from '../deployer.ts';
import type { Api, GoogleProject } from '../google/google-project.ts';
import { DEPLOYMENT_LABEL } from '../plan/plan.ts';
import type { Check, Problem } from './preflight-check.ts';
import { createdStores, storeSecrets } from '../stores.ts';

type Config = DeployTarget['config'];

type Requirement = Pick<Check, 'keys' | 'subject'> &
  Readonly<{
    api: Api;
    path: string;
    isUsed: boolean;
    /** Whether a disabled API stops the deployment too. */
    needsApi?: boolean;
    /** What to do if the resource is missing. */
    remedy: string;
    inspect?(
      resource: Readonly<Record<string, unknown>>,
      google: GoogleProject,
    ): Promise<Problem | undefined>;
  }>;

export const resourceChecks = (config: Config): readonly Check[] => [
  ...[database, topics, ownSubscriptions, accounts, secrets, networks, cloudSqlInstance]
    .flatMap((list) => list(config))
    .map(toCheck),
  ...Object.entries(config.topics).flatMap(([name, { project }]) =>
    project === undefined ? [] : foreignTopicCheck(config, name, project),
  ),
];

const toCheck = ({
  keys,
  subject,
  api,
  path,
  isUsed,
  needsApi = false,
  remedy,
  inspect,
}: Requirement): Check => ({
  keys,
  subject,
  async run(google) {
    const resource = await google.find(api, path);
    if (resource === 'disabled')
      return {
        text:
          (await google.explainDisabled(api)) ??
          `${subject} may not exist, because ${api}.googleapis.com is disabled. ${remedy}`,
        isCertain: needsApi,
      };
    if (resource !== 'missing') return inspect?.(resource, google);
    return { text: `${subject} does not exist in ${path.split('/')[1]}. ${remedy}`, isCertain: isUsed };
  },
});

/** Whether a deployed program mounts the store's secret and joins its network. */
function isConnected(config: Config, store: DeclarableStore): boolean {
  const { functions, services, subscribers } = deriveTopology(config);
  const isUsedByServices =
    store === 'postgres' || Object.values(subscribers).some((each) => each.store === store);
  return (
    config.stores[store] !== undefined &&
    (config.desk !== false ||
      functions.some(({ variables }) => variables['DEDUP_STORE'] === store) ||
      (services.length > 0 && isUsedByServices))
  );
}

function database({ project, database: { name, existing }, ...config }: Config): readonly Requirement[] {
  if (!existing) return [];
  const isUsed =
    config.desk !== false ||
    Object.values(config.functions).some(
      ({ kind, store = 'firestore' }) => kind !== 'delay' && store === 'firestore',
    ) ||
    Object.values(config.subscribers).some(
      ({ inOrder, once, store = 'firestore' }) => inOrder || (once && store === 'firestore'),
    );
  const subject = `the database "${name}"`;
  const remedy = 'Name another database, and remove `existing` if `deploy` should create it.';
  // Every deployment writes the index settings, so these two fail it even if nothing uses the database.
  const inspect: Requirement['inspect'] = async ({ type, databaseEdition }) => {
    if (type === 'DATASTORE_MODE')
      return { text: `${subject} is in Datastore mode, not Native mode. ${remedy}`, isCertain: true };
    if (databaseEdition !== 'ENTERPRISE') return undefined;
    const text = `${subject} uses the Enterprise edition, which rejects single-field indexes. ${remedy}`;
    return { text, isCertain: true };
  };
  const path = `projects/${project}/databases/${name}`;
  return [{ keys: ['database'], subject, api: 'firestore', path, isUsed, remedy, inspect }];
}

function topics(config: Config): readonly Requirement[] {
  const { topics: allTopics, subscriptions, functions } = deriveTopology(config);
  const usedTopics = new Set([
    ...subscriptions.map(({ topic }) => topic),
    ...functions.flatMap(({ targets }) => targets),
  ]);
  return allTopics
    .filter(({ name, existing }) => existing && config.topics[name]?.project === undefined)
    .map(({ name }) => ({
      keys: ['topics', name],
      subject: `the topic "${name}"`,
      api: 'pubsub',
      path: `projects/${config.project}/topics/${encodeURIComponent(name)}`,
      isUsed: usedTopics.has(name) || Boolean(config.topics[name]?.publishers?.length),
      remedy: 'Create it, or remove `existing`.',
    }));
}

/** The doctor checks the settings that the owner can change: retention, expiry, retries and dead letters. */
function ownSubscriptions(config: Config): readonly Requirement[] {
  return Object.entries(config.subscribers).flatMap(([name, { existing, subscription = name }]) => {
    if (!existing) return [];
    const subject = `the subscription "${subscription}"`;
    const inspect: Requirement['inspect'] = async (resource) => {
      const live = resource as Subscription;
      const obstacles = [...findObstacles(config, name, live)];
      if (obstacles.length > 0) return { text: `${subject} ${obstacles.join(' It ')}`, isCertain: true };
      const owner = live.labels?.[DEPLOYMENT_LABEL];
      if (owner !== undefined && owner !== config.deployment)
        return {
          text: `${subject} has the label of the deployment "${owner}". If both read it, each receives only some of its messages.`,
        };
      if (!live.pushConfig?.pushEndpoint) return undefined;
      return { text: `${subject} pushes, so ${name} receives nothing until you change it to pull.` };
    };
    const path = `projects/${config.project}/subscriptions/${encodeURIComponent(subscription)}`;
    const remedy = 'Create it, or remove `existing`.';
    return { keys: ['subscribers', name], subject, api: 'pubsub', path, isUsed: true, remedy, inspect };
  });
}

/** The role that allows attaching a subscription does not allow reading the topic, so the permission is tested first. */
function foreignTopicCheck(config: Config, name: string, project: string): Check {
  const subject = `the topic "${name}" of ${project}`;
  const path = `projects/${project}/topics/${encodeURIComponent(name)}`;
  const run: Check['run'] = async (google) => {
    const permissions = ['pubsub.topics.attachSubscription'];
    const granted = await google.request('POST', 'pubsub', `${path}:testIamPermissions`, { permissions });
    if ((granted?.['permissions'] as readonly string[] | undefined)?.length) return undefined;
    const topology = deriveTopology(config);
    const readers = [...topology.subscriptions, ...topology.changeSubscriptions].filter(
      ({ topic }) => topic === name,
    );
    const topic = await google.find('pubsub', path).catch(() => undefined);
    if (topic === 'missing')
      return {
        text: `${subject} does not exist. Check its name and \`project\`.`,
        isCertain: readers.length > 0,
      };
    const subscriptions = await Promise.all(
      readers.map(async (each) =>
        google.get('pubsub', `projects/${google.id}/subscriptions/${encodeURIComponent(each.name)}`),
      ),
    );
    // Only creating a subscription needs the permission.
    if (subscriptions.every((each) => each?.['topic'] === decodeURIComponent(path))) return undefined;
    return {
      text: `you may not attach a subscription to ${subject}${topic === undefined ? ', or it does not exist' : ''}. Ask its owner to run:\n  gcloud pubsub topics add-iam-policy-binding ${name} --project=${project} --role=roles/pubsub.subscriber --member=YOUR_PRINCIPAL`,
      isCertain: true,
    };
  };
  return { keys: ['topics', name], subject, run };
}

function accounts(config: Config): readonly Requirement[] {
  const { project, serviceAccount } = config;
  const appAccount = {
    keys: ['serviceAccount'],
    emails: serviceAccount === undefined ? [] : [serviceAccount],
    // This is only a warning, because IAM may not find an account in its first minute.
    isUsed: false,
    remedy: 'Create it, or remove `serviceAccount`.',
  };
  const readersAndPublishers = accountLists(config).map((list) => ({
    ...list,
    isUsed: true,
    remedy: 'Create it and wait a minute, or remove it from the list.',
  }));
  return [appAccount, ...readersAndPublishers].flatMap(({ emails, ...requirement }) =>
    emails
      .filter((email) => email.endsWith(`@${project}.iam.gserviceaccount.com`))
      .map((email) => ({
        ...requirement,
        subject: `the account "${email}"`,
        api: 'iam',
        path: `projects/${project}/serviceAccounts/${email}`,
      })),
  );
}

function secrets(config: Config): readonly Requirement[] {
  const projectFlag = `--project=${config.project}`;
  const secret = (id: string, keys: readonly string[], isMounted: boolean): Requirement => {
    const [subject, path] = [`the secret "${id}"`, `projects/${config.project}/secrets/${id}`];
    const advice = `Put the ${keys[0] === 'stores' ? 'URL' : 'value'} in a file, and run:\n  gcloud`;
    const remedy = `${advice} services enable secretmanager.googleapis.com ${projectFlag}\n  gcloud secrets create ${id} ${projectFlag} --data-file=FILE`;
    const inspect: Requirement['inspect'] = async (_, google) => {
      // Reads only the metadata. `latest` is the newest version, even if that version is disabled.
      const version = await google.get<{ state?: string }>('secretmanager', `${path}/versions/latest`);
      const state = version?.state ?? 'ENABLED';
      if (version !== undefined && state === 'ENABLED') return undefined;
      const problem = version === undefined ? 'no version' : `a ${state.toLowerCase()} latest version`;
      const text = `${subject} has ${problem}. ${advice} secrets versions add ${id} ${projectFlag} --data-file=FILE`;
      return { text, isCertain: isMounted };
    };
    // A service's plan needs the secret's version. Nobody can create a secret while the API is disabled.
    const needsApi = Object.keys(config.services).length > 0;
    // The deployment grants access to a secret even if it does not mount it.
    return {
      keys: [...keys, 'secret'],
      subject,
      api: 'secretmanager',
      path,
      isUsed: true,
      needsApi,
      remedy,
      inspect,
    };
  };
  return [
    ...storeSecrets(config).map(([store, id]) => secret(id, ['stores', store], isConnected(config, store))),
    ...deriveTopology(config).services.flatMap(({ name, secrets: ids }) =>
      Object.entries(ids).map(([variable, id]) => secret(id, ['services', name, 'env', variable], true)),
    ),
  ];
}

function networks(config: Config): readonly Requirement[] {
  const { region, stores } = config;
  const { network, subnetwork = network, hostProject: project = config.project } = stores;
  if (network === undefined) return [];
  const isJoined = DECLARABLE_STORES.some((store) => isConnected(config, store));
  return [
    {
      keys: ['stores', 'network'],
      subject: `the network "${network}"`,
      api: 'compute',
      path: `projects/${project}/global/networks/${network}`,
      isUsed: isJoined || createdStores(config).length > 0,
      remedy: 'Check `stores.network`. For a Shared VPC, `stores.hostProject` must name its project.',
    },
    {
      keys: ['stores', 'subnetwork'],
      subject: `the subnetwork "${subnetwork}" of ${region}`,
      api: 'compute',
      path: `projects/${project}/regions/${region}/subnetworks/${subnetwork}`,
      isUsed: isJoined,
      remedy: "Check `stores.subnetwork`, whose default is the network's name.",
    },
  ];
}

function cloudSqlInstance(config: Config): readonly Requirement[] {
  const { postgres, network } = config.stores;
  // A project ID may contain a colon.
  const [connectionName, project, region, name] = /^(.+):(.+):(.+)$/.exec(postgres?.instance ?? '') ?? [];
  if (connectionName === undefined) return [];
  const subject = `the Cloud SQL instance "${name}"`;
  const remedy = `To list the connection names, run: gcloud sql instances list --project=${project} --format="value(connectionName)"`;
  const isUsed = isConnected(config, 'postgres');
  const inspect: Requirement['inspect'] = async ({ region: actualRegion = region, settings }) => {
    if (actualRegion !== region)
      return { text: `${subject} is not in ${region}. ${remedy}`, isCertain: isUsed };
    const { ipConfiguration } = (settings ?? {}) as { ipConfiguration?: { ipv4Enabled?: boolean } };
    if (network !== undefined || ipConfiguration?.ipv4Enabled !== false) return undefined;
    return { text: `${subject} has no public address. Set \`stores.network\` to its network.` };
  };
  const path = `projects/${project}/instances/${name}`;
  return [
    { keys: ['stores', 'postgres', 'instance'], subject, api: 'sqladmin', path, isUsed, remedy, inspect },
  ];
}
