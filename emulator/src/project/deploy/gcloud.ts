/** Deploys with deploy/gcloud.sh. There is no state, so the config is compared with the deployed resources. */
import { writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { deriveTopology, type Topology } from '../../config/index.ts';
import { hasGcloudCredentials } from './credentials.ts';
import type { Deployed, Deployer, Proposal, Target } from './deployer.ts';
import { checkGcloudSupport, gcloudArguments } from './gcloud-arguments.ts';
import { compareLayouts, type Layout } from './losses.ts';
import { print, runTool } from './tool.ts';

export const GCLOUD: Deployer = {
  hasCredentials: hasGcloudCredentials,
  login: 'Run `gcloud auth login`, or set CLOUDSDK_AUTH_ACCESS_TOKEN.',
  check: checkGcloudSupport,
  propose,
};

type Gcloud = (...args: readonly string[]) => Promise<string>;

type CloudFunction = Readonly<{
  name: string;
  labels?: Readonly<Record<string, string>>;
  buildConfig?: Readonly<{ entryPoint?: string }>;
  serviceConfig?: Readonly<{ environmentVariables?: Readonly<Record<string, string>> }>;
}>;

type Inventory = Readonly<{
  /** Only the functions of this toolkit. */
  functions: readonly CloudFunction[];
  /** The topic of each subscription. */
  subscriptions: ReadonlyMap<string, string>;
}>;

const variablesOf = (each: CloudFunction) => each.serviceConfig?.environmentVariables ?? {};
const regionOf = (each: CloudFunction) => each.name.split('/')[3] ?? '';

async function propose({ config, folder, offline, writePackages }: Target): Promise<Proposal> {
  const topology = deriveTopology(config);
  // The script requires the active project to be the target. The variable overrides it for this run only.
  const env = { ...process.env, CLOUDSDK_CORE_PROJECT: config.project, CLOUDSDK_CORE_DISABLE_PROMPTS: '1' };
  const gcloud: Gcloud = async (...args) =>
    runTool('gcloud', [...args, `--project=${config.project}`], { env });
  const inventory = offline
    ? { functions: [], subscriptions: new Map() }
    : await readInventory(gcloud, config);
  const wanted = layoutOf(config, topology);
  const deployed = deployedLayout(inventory, wanted);

  const packages = await writePackages();
  const script = [packages.script, ...gcloudArguments(config, packages.folder)];
  const details = join(folder, 'gcloud-commands.txt');
  writeFileSync(details, await runTool('bash', [...script, '--dry-run'], { env }));

  const removed = inventory.functions.filter(({ name }) => !Object.hasOwn(wanted.functions, basename(name)));
  const moved = topology.functions.filter(
    ({ subscription, from }) => (inventory.subscriptions.get(subscription) ?? from) !== from,
  );
  const summary = [
    ...topology.functions.map(({ name, kind, from, targets }) => {
      const verb = Object.hasOwn(deployed.functions, name) ? 'update' : 'create';
      return `  ${verb}  function ${name} (${kind}): ${from} → ${targets.join(', ')}`;
    }),
    ...moved.map(({ subscription }) => `  replace subscription ${subscription}`),
    ...removed.map(
      ({ name }) => `  delete  function ${basename(name)} and its subscriptions, except the dead letters`,
    ),
    ...(wanted.republisher === null ? [] : [`  deploy  republisher (${wanted.republisher}) and queue delay`]),
    `  create or update their topics, subscriptions, accounts, APIs${config.alerts === false ? '' : ', alerts'} and the database ${wanted.database}`,
  ];
  const apply = async (): Promise<Deployed> => {
    for (const { subscription } of moved) await gcloud('pubsub', 'subscriptions', 'delete', subscription);
    await runTool('bash', script, { env, visible: true }).catch((cause: unknown) => {
      throw new Error('The deployment stopped. Fix the error above and deploy again to continue.', { cause });
    });
    for (const each of removed) await deleteFunction(gcloud, each, inventory);
    return {
      environment: { GOOGLE_CLOUD_PROJECT: config.project, PUBSUB_GUARANTEES: JSON.stringify(topology.app) },
      description: await runTool('bash', [...script, '--describe'], { env }),
    };
  };
  return { summary, losses: compareLayouts(deployed, wanted), details, apply };
}

async function readInventory(gcloud: Gcloud, config: Target['config']): Promise<Inventory> {
  const apis = (await gcloud('services', 'list', '--enabled', '--format=value(config.name)')).split(/\s+/);
  // A new project has its APIs disabled, and therefore nothing to list.
  const list = async <T>(api: string, ...command: readonly string[]): Promise<readonly T[]> =>
    apis.includes(`${api}.googleapis.com`)
      ? (JSON.parse(await gcloud(...command, '--format=json')) as T[])
      : [];
  const [allFunctions, subscriptions, topics] = await Promise.all([
    list<CloudFunction>('cloudfunctions', 'functions', 'list', '--v2'),
    list<{ name: string; topic: string }>('pubsub', 'pubsub', 'subscriptions', 'list'),
    list<{ name: string }>('pubsub', 'pubsub', 'topics', 'list'),
  ]);
  const functions = allFunctions.filter(
    (each) => variablesOf(each)['SOURCE_SUBSCRIPTION'] === `${basename(each.name)}-push`,
  );
  const managed = functions.find(({ labels }) => labels?.['goog-terraform-provisioned'] === 'true');
  if (managed !== undefined) {
    throw new Error(
      `Terraform manages the function "${basename(managed.name)}". Deploy without --with gcloud.`,
    );
  }
  for (const [name, { existing }] of Object.entries(config.topics)) {
    if (!existing || topics.some((topic) => basename(topic.name) === name)) continue;
    throw new Error(
      `${config.locate(['topics', name])}: the topic "${name}" does not exist. Create it, or remove \`existing\`.`,
    );
  }
  return {
    functions,
    subscriptions: new Map(subscriptions.map(({ name, topic }) => [basename(name), basename(topic)])),
  };
}

function layoutOf(config: Target['config'], { functions, republisher }: Topology): Layout {
  return {
    project: config.project,
    region: config.region,
    database: config.database.name,
    prefix: config.database.prefix,
    republisher: republisher === undefined ? null : `App Engine service ${republisher.service}`,
    functions: Object.fromEntries(
      functions.map(({ name, kind, from, targets, variables }) => [
        name,
        { kind, from, to: targets[0] ?? null, ...returnsOf(variables) },
      ]),
    ),
    subscribers: {},
  };
}

const returnsOf = (variables: Readonly<Record<string, string>>) => ({
  returns: 'RETURN_TOPIC' in variables,
  debounces: 'DEBOUNCE_KEY' in variables,
});

/** A shared setting has the wanted value unless a deployed function has another one. */
function deployedLayout({ functions, subscriptions }: Inventory, wanted: Layout): Layout {
  const differing = (read: (each: CloudFunction) => string | undefined, value: string | null) =>
    functions.map(read).find((found) => found !== undefined && found !== value);
  const entries = new Map<string, Layout['functions'][string]>();
  // A subscription outlives its function after `gcloud.sh --destroy`, and still holds messages.
  for (const [name, each] of Object.entries(wanted.functions)) {
    const from = subscriptions.get(`${name}-push`);
    if (from !== undefined) entries.set(name, { ...each, from });
  }
  for (const each of functions) {
    const name = basename(each.name);
    const { DEDUP_STORE: store = 'firestore', TARGET_TOPIC: to = null } = variablesOf(each);
    entries.set(name, {
      kind: `${each.buildConfig?.entryPoint}${store === 'firestore' ? '' : ` on ${store}`}`,
      from: subscriptions.get(`${name}-push`) ?? wanted.functions[name]?.from ?? '',
      to,
      ...returnsOf(variablesOf(each)),
    });
  }
  return {
    ...wanted,
    region: differing(regionOf, wanted.region) ?? wanted.region,
    database:
      differing((each) => variablesOf(each)['FIRESTORE_DATABASE'], wanted.database) ?? wanted.database,
    prefix: differing((each) => variablesOf(each)['COLLECTION_PREFIX'], wanted.prefix) ?? wanted.prefix,
    republisher: differing(republisherOf, wanted.republisher) ?? wanted.republisher,
    functions: Object.fromEntries(entries),
  };
}

/** Also names queues other than `delay`, because the new republisher would reject their tasks. */
function republisherOf(each: CloudFunction): string | undefined {
  const { DELAY_QUEUES: queues, REPUBLISHER_SERVICE: service } = variablesOf(each);
  if (queues === undefined) return undefined;
  const ids = queues.split(',').map((queue) => basename(queue));
  const place = service === undefined ? 'Cloud Run' : `App Engine service ${service}`;
  return ids.join() === 'delay' ? place : `${place}, queues ${ids.join(', ')}`;
}

/** The function goes last, so that an interrupted run still finds it and can be repeated. */
async function deleteFunction(
  gcloud: Gcloud,
  each: CloudFunction,
  { subscriptions }: Inventory,
): Promise<void> {
  const name = basename(each.name);
  const location = `--location=${regionOf(each)}`;
  print(`Deleting the function ${name}…`);
  for (const subscription of [`${name}-push`, `${name}-return`]) {
    if (subscriptions.has(subscription)) await gcloud('pubsub', 'subscriptions', 'delete', subscription);
  }
  const jobs = await gcloud('scheduler', 'jobs', 'list', location, '--format=value(name.basename())');
  if (jobs.split(/\s+/).includes(`${name}-sweep`)) {
    await gcloud('scheduler', 'jobs', 'delete', `${name}-sweep`, location);
  }
  await gcloud('functions', 'delete', name, '--gen2', `--region=${regionOf(each)}`);
}
