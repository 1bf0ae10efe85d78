/**
 * Finds the resources that deploy/gcloud.sh has deployed in a project, and reconstructs the deployment's settings from
 * them.
 */
import { basename } from 'node:path';
import type { Topology } from '../../config/index.ts';
import type { DeployTarget } from '../deployer.ts';
import type { GcloudProject } from './gcloud-project.ts';
import type { DeploymentLayout } from '../losses.ts';
import { DECLARED_LABEL, DEPLOYMENT_LABEL } from '../plan/plan.ts';
import { storeSecrets } from '../stores.ts';

type LabeledResource = Readonly<{ name: string; labels?: Readonly<Record<string, string>> }>;
export type Subscription = LabeledResource &
  Readonly<{
    topic: string;
    /** The topic's full name, which includes its project. */
    topicPath?: string;
    detached?: boolean;
    filter?: string;
    enableMessageOrdering?: boolean;
    enableExactlyOnceDelivery?: boolean;
    messageRetentionDuration?: string;
    retainAckedMessages?: boolean;
    expirationPolicy?: Readonly<{ ttl?: string }>;
    deadLetterPolicy?: Readonly<{ deadLetterTopic?: string }>;
    retryPolicy?: object;
    pushConfig?: Readonly<{ pushEndpoint?: string; oidcToken?: Readonly<{ serviceAccountEmail?: string }> }>;
    bigqueryConfig?: Readonly<{ table?: string }>;
    cloudStorageConfig?: Readonly<{ bucket?: string }>;
  }>;

export type CloudFunction = LabeledResource &
  Readonly<{
    buildConfig?: Readonly<{ entryPoint?: string; serviceAccount?: string }>;
    serviceConfig?: Readonly<{
      serviceAccountEmail?: string;
      environmentVariables?: Readonly<Record<string, string>>;
      secretEnvironmentVariables?: readonly Readonly<{ key: string; secret: string }>[];
    }>;
  }>;

export type Inventory = Readonly<{
  /** The deployed Cloud Functions of the kinds that a config file can declare. */
  functions: readonly CloudFunction[];
  /** Desk's worker, the user's own functions and those of named deployments. */
  otherFunctions: readonly CloudFunction[];
  /** Keyed by subscription ID. `topic` is also an ID. */
  subscriptions: ReadonlyMap<string, Subscription>;
  /** Keyed by topic ID. */
  topics: ReadonlyMap<string, LabeledResource>;
}>;

export const EMPTY_INVENTORY: Inventory = {
  functions: [],
  otherFunctions: [],
  subscriptions: new Map(),
  topics: new Map(),
};

export const variablesOf = (each: CloudFunction) => each.serviceConfig?.environmentVariables ?? {};
export const regionOf = (each: CloudFunction) => each.name.split('/')[3] ?? '';

/** Only Terraform creates a named deployment, so such a resource never belongs to the script. */
export const hasNamedDeployment = ({ labels = {} }: LabeledResource): boolean => DEPLOYMENT_LABEL in labels;

/** `topic` in deploy/gcloud/resources.bash sets this label. Releases before 0.16.0 set none. */
export const isCreatedByScript = ({ labels = {} }: LabeledResource): boolean =>
  labels['pubsub-guarantees-created'] === 'gcloud';

/** Returns the subscriptions that the script has created or adopted for the file's `subscriptions`. */
export const declaredSubscriptions = ({
  subscriptions,
}: Pick<Inventory, 'subscriptions'>): Inventory['subscriptions'] =>
  new Map([...subscriptions].filter(([, { labels = {} }]) => labels[DECLARED_LABEL] === 'gcloud'));

export async function readInventory(project: GcloudProject): Promise<Inventory> {
  const [functions, subscriptions, topics] = await Promise.all([
    project.list<CloudFunction>('cloudfunctions', 'functions', 'list', '--v2'),
    project.list<Subscription>('pubsub', 'pubsub', 'subscriptions', 'list'),
    project.list<LabeledResource>('pubsub', 'pubsub', 'topics', 'list'),
  ]);
  const isToolkitFunction = (each: CloudFunction) =>
    !hasNamedDeployment(each) && variablesOf(each)['SOURCE_SUBSCRIPTION'] === `${basename(each.name)}-push`;
  return {
    functions: functions.filter(isToolkitFunction),
    otherFunctions: functions.filter((each) => !isToolkitFunction(each)),
    subscriptions: new Map(
      subscriptions.map((each) => [
        basename(each.name),
        { ...each, topic: basename(each.topic), topicPath: each.topic },
      ]),
    ),
    topics: new Map(topics.map((each) => [basename(each.name), each])),
  };
}

/**
 * Returns whether any function's push subscription exists. Without a subscription, the deployment has never received a
 * message or stored a record.
 */
export const hasSubscriptions = (
  { functions, subscriptions }: Inventory,
  config: DeployTarget['config'],
): boolean =>
  [...Object.keys(config.functions), ...functions.map(({ name }) => basename(name))].some((name) =>
    subscriptions.has(`${name}-push`),
  );

export function assertNotManagedByTerraform(
  resourceType: string,
  resources: readonly (LabeledResource | undefined)[],
  remedy = 'Deploy without --with gcloud.',
): void {
  const managedResource = resources.find((each) => each?.labels?.['goog-terraform-provisioned'] === 'true');
  if (managedResource !== undefined)
    throw new Error(`Terraform manages the ${resourceType} "${basename(managedResource.name)}". ${remedy}`);
}

export function layoutOf(
  config: DeployTarget['config'],
  { functions, republisher }: Topology,
): DeploymentLayout {
  return {
    project: config.project,
    region: config.region,
    database: config.database.name,
    prefix: config.database.prefix,
    republisher: republisher === undefined ? null : `App Engine service ${republisher.service}`,
    functions: Object.fromEntries(
      functions.map(({ name, kind, from, filter, orderingKeys, targets, variables }) => [
        name,
        {
          kind,
          from,
          to: targets[0] ?? null,
          ...(filter !== undefined && { filter }),
          ...(orderingKeys && { orderingKeys }),
          ...layoutSettingsOf(variables),
        },
      ]),
    ),
    subscribers: {},
    subscriptions: config.subscriptions,
    stores: Object.fromEntries(storeSecrets(config).map(([store, secret]) => [store, { secret }])),
  };
}

const layoutSettingsOf = (variables: Readonly<Record<string, string>>) => ({
  returns: 'RETURN_TOPIC' in variables,
  debounces: 'DEBOUNCE_KEY' in variables,
  store: variables['DEDUP_STORE'] ?? 'firestore',
});

/** Returns the stores whose URL a deployed function reads from a secret, each with the secret's ID. */
const mountedStores = (each: CloudFunction): readonly (readonly [string, string])[] =>
  (each.serviceConfig?.secretEnvironmentVariables ?? []).flatMap(({ key, secret }) => {
    const store = variablesOf(each)['DEDUP_STORE'];
    return store !== undefined && key === `${store.toUpperCase()}_URL` ? [[store, secret] as const] : [];
  });

/**
 * Whether the script may clear the function's secrets after it leaves its store. A function on Firestore does not start
 * with a store's secret. Desk's worker does, so it keeps all its secrets if an operator has mounted one by hand.
 */
export function mayClearSecrets(each: CloudFunction): boolean {
  const description = variablesOf(each)['DESK_DESCRIPTION'];
  if (description === undefined) return mountedStores(each).length > 0;
  // These are the variables of `deploy_desk` in deploy/gcloud/desk.bash.
  const ownKeys = [
    ...(description.includes('"postgres":{}') ? ['DATABASE_URL', 'POSTGRES_URL'] : []),
    ...(description.includes('"redis":{}') ? ['REDIS_URL'] : []),
  ];
  const secrets = each.serviceConfig?.secretEnvironmentVariables ?? [];
  return secrets.length > 0 && secrets.every(({ key }) => ownKeys.includes(key));
}

/**
 * Reconstructs the settings that are currently deployed. A project-wide setting, such as the region, is read from the
 * deployed functions. It defaults to the value in `desiredLayout`.
 */
export function deployedLayout(
  { functions, subscriptions }: Pick<Inventory, 'functions' | 'subscriptions'>,
  desiredLayout: DeploymentLayout,
): DeploymentLayout {
  const findDifferingValue = (readValue: (each: CloudFunction) => string | undefined, value: string | null) =>
    functions.map(readValue).find((deployedValue) => deployedValue !== undefined && deployedValue !== value);
  // Ordering that the file does not ask for loses no message, so it stays and is not compared.
  const fixedSettings = (name: string) => {
    const desiredFunction = desiredLayout.functions[name];
    const subscription = subscriptions.get(`${name}-push`);
    const { filter } = subscription ?? desiredFunction ?? {};
    return {
      ...(filter && { filter }),
      ...(desiredFunction?.orderingKeys && {
        orderingKeys: subscription === undefined || subscription.enableMessageOrdering === true,
      }),
    };
  };
  const functionLayouts = new Map<string, DeploymentLayout['functions'][string]>();
  // `gcloud.sh --destroy` deletes a function but keeps its subscription, which may still hold messages. Such a function
  // still counts as deployed.
  for (const [name, each] of Object.entries(desiredLayout.functions)) {
    const from = subscriptions.get(`${name}-push`)?.topic;
    if (from !== undefined) functionLayouts.set(name, { ...each, from, ...fixedSettings(name) });
  }
  for (const each of functions) {
    const name = basename(each.name);
    const { NODE_EXTRA_CA_CERTS: certificates, TARGET_TOPIC: to = null } = variablesOf(each);
    functionLayouts.set(name, {
      kind: String(each.buildConfig?.entryPoint),
      from: subscriptions.get(`${name}-push`)?.topic ?? desiredLayout.functions[name]?.from ?? '',
      to,
      ...fixedSettings(name),
      ...layoutSettingsOf(variablesOf(each)),
      // A config file cannot name this instance, because `secret` does not mount its certificate.
      ...(certificates === '/etc/redis/ca.pem' && { store: 'the instance of gcloud.sh --redis' }),
    });
  }
  return {
    ...desiredLayout,
    region: findDifferingValue(regionOf, desiredLayout.region) ?? desiredLayout.region,
    database:
      findDifferingValue((each) => variablesOf(each)['FIRESTORE_DATABASE'], desiredLayout.database) ??
      desiredLayout.database,
    prefix:
      findDifferingValue((each) => variablesOf(each)['COLLECTION_PREFIX'], desiredLayout.prefix) ??
      desiredLayout.prefix,
    republisher:
      findDifferingValue(describeRepublisher, desiredLayout.republisher) ?? desiredLayout.republisher,
    functions: Object.fromEntries(functionLayouts),
    subscriptions: Object.fromEntries(declaredSubscriptions({ subscriptions })),
    stores: Object.fromEntries(
      functions
        .flatMap(mountedStores)
        // An interrupted deployment can leave functions with different secrets.
        .filter(([store, secret]) => desiredLayout.stores?.[store]?.secret !== secret)
        .map(([store, secret]) => [store, { secret }]),
    ),
  };
}

/**
 * Describes the republisher that a deployed function uses, for comparison with the config. The description names any
 * non-default queues, because a redeployed republisher would reject their tasks.
 */
function describeRepublisher(cloudFunction: CloudFunction): string | undefined {
  const { DELAY_QUEUES: queues, REPUBLISHER_SERVICE: service } = variablesOf(cloudFunction);
  if (queues === undefined) return undefined;
  const queueIds = queues.split(',').map((queue) => basename(queue));
  const platform = service === undefined ? 'Cloud Run' : `App Engine service ${service}`;
  return queueIds.join() === 'delay' ? platform : `${platform}, queues ${queueIds.join(', ')}`;
}

/** Keyed by the part of the email address before the @. */
export type Accounts = ReadonlyMap<string, Readonly<{ email: string; title: string }>>;

export async function listAccounts(project: GcloudProject): Promise<Accounts> {
  const rows = await project.rows('iam', 'email,displayName', 'iam', 'service-accounts', 'list');
  return new Map(rows.map(([email = '', title = '']) => [email.replace(/@.*/, ''), { email, title }]));
}
