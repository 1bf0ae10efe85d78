/** Runs a project's topology on the local stack. Only addresses, stores and Desk are added to the derived topology. */
import { join } from 'node:path';
import { type Config, type DerivedFunction, deriveTopology, type Topology } from '../config-loader/index.ts';
import { DECLARABLE_STORES } from '../model/index.js';
import { environmentOf, writeFileAtomically } from '../stack/environment.ts';
import type { StackOptions } from '../stack/stack-options.ts';
import { type RunningTopology, startTopology } from '../stack/start-topology.ts';
import type { DeskSubscription } from '../stack/topology.ts';
import { type DevStores, startDevStores, type StoreUrls } from './dev-stores.ts';
import { packDefinitions } from './package/saga-definitions.ts';
import { createWorkFolder } from './work-folder.ts';

export type DevStack = RunningTopology &
  Readonly<{
    topology: Topology;
    /** The variables for the user's code. */
    environment: Readonly<Record<string, string>>;
    /** Inherited variables that the user's code and Desk must not see. Delete them from `process.env`. */
    unsetVariables: readonly string[];
  }>;

/** The collections that have a TTL policy in terraform/modules/store-firestore, without their prefix. */
export const EXPIRING_COLLECTIONS: readonly string[] = [
  'claims',
  'dead-letters',
  'outbox-rows',
  'payload',
  'payload-chunks',
  'plans',
  'saga-steps',
  'saga-traces',
  'sagas',
  'schedules',
];

/**
 * Starts the local stack for a config file. Desk is always enabled locally, whatever the config says, so every function
 * gets a return topic.
 */
export async function startDevStack(
  config: Config,
  { postgresUrl, redisUrl, ...options }: Pick<StackOptions, 'portBase' | 'log'> & StoreUrls = {},
): Promise<DevStack> {
  const topology = deriveTopology({ ...config, desk: true });
  const ttlPolicies = EXPIRING_COLLECTIONS.map((suffix) => ({
    collectionGroup: `${config.database.prefix}-${suffix}`,
    field: 'expiresAt',
  }));
  const functions = await Promise.all(topology.functions.map((each) => withBundledSagas(each, config)));
  const stores = await startDevStores(config, { postgresUrl, redisUrl });
  const storeNames = DECLARABLE_STORES.filter((store) => config.stores[store] !== undefined);
  const outside = {
    unsavable: `the config file declares ${storeNames.join(' and ')} under stores`,
    addresses: {},
    secrets: stores.variables,
  };
  const runningTopology = await startTopology(
    {
      ...topology,
      functions: functions.map((each) => withStoreUrl(each, stores)),
      deskSubscriptions: deskSubscriptions(topology),
      stores: storeNames,
    },
    { ...options, ttl: ttlPolicies, outcomes: true, ...(storeNames.length > 0 && { outside }) },
  ).catch(async (error: unknown) => {
    await stores.close();
    throw error;
  });
  const environment = {
    ...environmentOf(runningTopology.addresses),
    ...stores.variables,
    PUBSUB_GUARANTEES: JSON.stringify(topology.app),
  };
  const close = async (): Promise<void> => {
    try {
      await runningTopology.close();
    } finally {
      await stores.close();
    }
  };
  return { ...runningTopology, topology, environment, unsetVariables: stores.unsetVariables, close };
}

/** A function gets only the URL of its own `DEDUP_STORE`. */
function withStoreUrl(derivedFunction: DerivedFunction, stores: DevStores): DerivedFunction {
  const name = `${derivedFunction.variables['DEDUP_STORE']?.toUpperCase()}_URL`;
  const url = stores.variables[name];
  if (url === undefined) return derivedFunction;
  return { ...derivedFunction, variables: { ...derivedFunction.variables, [name]: url } };
}

/**
 * Bundles a function's saga definitions in the same way as `deploy`, because Node cannot directly run every TypeScript
 * file that the bundler accepts.
 */
async function withBundledSagas(derivedFunction: DerivedFunction, config: Config): Promise<DerivedFunction> {
  if (derivedFunction.module === undefined) return derivedFunction;
  const bundle = await packDefinitions(derivedFunction.module).catch((error: Error) => {
    throw new Error(`${config.locate(['functions', derivedFunction.name, 'module'])}: ${error.message}`, {
      cause: error,
    });
  });
  const module = join(createWorkFolder(config), `sagas-${derivedFunction.name}.mjs`);
  // Test files that run in parallel each start a stack, and share this file.
  writeFileAtomically(module, Buffer.from(bundle).toString());
  return { ...derivedFunction, module };
}

/** The same subscriptions as in terraform/modules/desk. */
function deskSubscriptions({ functions, subscribers, republisher }: Topology): DeskSubscription[] {
  const deadLetterOwners = [
    ...functions.map((each) => [each.name, each] as const),
    ...Object.entries(subscribers),
    ...(republisher ? [['republisher', republisher] as const] : []),
  ];
  return deadLetterOwners.map(([consumer, { deadLetterTopic }]) => ({
    name: `${deadLetterTopic}-store`,
    topic: deadLetterTopic,
    consumer,
    ackDeadlineSeconds: 90,
    retentionSeconds: 31 * 86_400,
    retry: { minimumBackoffSeconds: 10, maximumBackoffSeconds: 600 },
  }));
}
