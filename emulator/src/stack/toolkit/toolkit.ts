/** The stack of `npm start`: the topology of toolkit.yaml, with a choice of stores. */
import { randomUUID } from 'node:crypto';
import { programPath } from '../../../../deploy/src/assets.ts';
import { type JobsDatabase, runMigrations, startDatabase } from '../../postgres/jobs-database.ts';
import { assertRedisReachable } from './redis-check.ts';
import type { CommandOptions, StackOptions } from '../stack-options.ts';
import type { FunctionControl, Stack, StackAddresses } from '../stack-types.ts';
import { startTopology } from './start-topology.ts';
import { toolkitTopology } from './toolkit-topology.ts';
import { portCount, urlOfFunction } from './topology.ts';

/** The toolkit has one function of each kind, named after its kind. */
/** The functions of toolkit.yaml. */
type FunctionName = 'dedup' | 'delay' | 'fifo' | 'pipeline' | 'saga';

export const TOOLKIT_PORT_COUNT = portCount(5);

/** The default collection of the outbox's rows. */
const OUTBOX_COLLECTION = 'pubsub-guarantees-outbox-rows';

export type ToolkitOptions = Omit<StackOptions, 'services' | 'project' | 'appEngine' | 'seed'> &
  Readonly<{
    /** The store for deduplication claims. Default: `firestore`. */
    store?: 'firestore' | 'redis' | 'postgres';
    /** Required with `store: 'redis'`. With Redis, you cannot save, load or reset the state. */
    redisUrl?: string;
    /**
     * The database for `store: 'postgres'`. The stack creates its own schema there and does not delete it. Default: a
     * temporary Postgres server. With Postgres, you cannot save, load or reset the state.
     */
    postgresUrl?: string;
    /** A file whose default export is the array of sagas for the `saga` function. Default: the example sagas. */
    sagas?: string;
    /** Notifies the `saga` function of each new row in the default outbox collection. Default: false. */
    outboxTrigger?: boolean;
    /** Logs a line for each duplicate, stale or held message. Default: false. */
    outcomes?: boolean;
    /**
     * Stores dead letters in Desk and gives each function a return topic for retries. The first dead letter loads Desk
     * into this process. Desk's API calls then count toward the rules of a fault plan. Default: false.
     */
    keepDeadLetters?: boolean;
    /** Also starts a Postgres with the job tables. You then cannot save, load or reset the state. Default: false. */
    jobs?: boolean;
    /** Runs each function in its own Functions Framework process. By default, the functions share one process. */
    isolate?: boolean;
    /**
     * The functions to sweep every five seconds and after each clock move. Listing only the functions that a test uses
     * makes clock moves faster. Default: all functions that have a sweep.
     */
    swept?: readonly Exclude<FunctionName, 'dedup'>[];
  }>;

/** The toolkit's addresses. `postgres` is the connection URL of the Postgres that the stack started, if any. */
export type ToolkitAddresses = StackAddresses &
  Readonly<{ functions: Readonly<Record<FunctionName, string>>; republisher: string; postgres?: string }>;

/**
 * The running toolkit. With `portBase`, it uses ten consecutive ports: the stack's four, then the republisher, `dedup`,
 * `delay`, `fifo`, `pipeline` and `saga`.
 */
export type Toolkit = Omit<Stack, 'addresses'> &
  Readonly<{
    addresses: ToolkitAddresses;
    functions: FunctionControl<FunctionName>;
  }>;

/**
 * Starts the emulators, one function of each kind and the republisher. Rejects as `startStack` does, and also if a
 * program fails to start or Redis or Postgres is unreachable.
 */
export async function startToolkit(options: ToolkitOptions = {}): Promise<Toolkit> {
  return openToolkit(options);
}

export async function openToolkit(options: ToolkitOptions & CommandOptions): Promise<Toolkit> {
  const { jobs = false, ...optionsWithoutJobs } = options;
  const needsClaimsDatabase =
    optionsWithoutJobs.store === 'postgres' && optionsWithoutJobs.postgresUrl === undefined;
  if (!jobs && !needsClaimsDatabase) return startWithStores(optionsWithoutJobs);
  const database = await startDatabase(jobs ? '--jobs' : '--store postgres', jobs);
  try {
    const toolkit = await startWithStores(optionsWithoutJobs, database);
    const close = async (): Promise<void> => {
      try {
        await toolkit.close();
      } finally {
        await database.close();
      }
    };
    return { ...toolkit, close };
  } catch (error) {
    await database.close();
    throw error;
  }
}

async function startWithStores(
  options: Omit<ToolkitOptions, 'jobs'> & CommandOptions,
  database?: JobsDatabase,
): Promise<Toolkit> {
  const { store = 'firestore', redisUrl, postgresUrl = database?.url, ...optionsWithoutStore } = options;
  const {
    sagas = programPath('exampleSagas'),
    outboxTrigger = false,
    keepDeadLetters = false,
    ...topologyOptions
  } = optionsWithoutStore;
  let claimStore: ExternalClaimStore | undefined;
  if (store === 'redis') claimStore = await useRedisClaims(redisUrl);
  if (store === 'postgres') claimStore = await usePostgresClaims(postgresUrl, options.log);
  const topology = toolkitTopology({
    sagas,
    keepDeadLetters,
    isGoogleEmulator: options.official === true || options.external?.pubsub !== undefined,
    claimStore: { ...claimStore?.variables, ...claimStore?.secrets },
  });
  const unsavableReason = claimStore?.where ?? (database && 'the jobs are in Postgres');
  const runningTopology = await startTopology(topology, {
    ...topologyOptions,
    // Terraform's `outbox_trigger` creates the same trigger, which targets a function that runs the relay.
    functionTriggers: (urls) =>
      outboxTrigger ? [{ collection: OUTBOX_COLLECTION, url: `${urlOfFunction('saga', urls)}/outbox` }] : [],
    ...(unsavableReason !== undefined && {
      outside: {
        unsavable: `${unsavableReason}`,
        addresses: database === undefined ? {} : { postgres: database.url },
        secrets: claimStore?.secrets ?? {},
      },
    }),
  });
  return { ...runningTopology, addresses: runningTopology.addresses as ToolkitAddresses };
}

/**
 * A deduplication store in Redis or Postgres. Its claims outlive the stack, but the stack's topics and messages are new
 * on every run. Each run therefore uses its own key prefix or schema.
 */
type ExternalClaimStore = Readonly<{
  where: string;
  variables: Readonly<Record<string, string>>;
  secrets: Readonly<Record<string, string>>;
}>;

async function useRedisClaims(url: string | undefined): Promise<ExternalClaimStore> {
  await assertRedisReachable(url);
  return {
    where: 'the claims are in Redis',
    variables: { DEDUP_STORE: 'redis', REDIS_PREFIX: `local-${randomUUID()}:` },
    secrets: { REDIS_URL: url ?? '' },
  };
}

async function usePostgresClaims(
  url: string | undefined,
  log: ToolkitOptions['log'],
): Promise<ExternalClaimStore> {
  // Check only the URL's scheme here. The `claims migrate` command validates the rest.
  if (url === undefined || !/^postgres(?:ql)?:\/\/\S/.test(url))
    throw new Error('--postgres-url is not a Postgres URL. Expected: postgresql://user@host:5432/database.');
  const schema = `claims_${randomUUID().slice(0, 8)}`;
  await runMigrations('claims', url, { schema });
  log?.(`Deduplication claims are in the Postgres schema ${schema}. All other state is in Firestore.`);
  return {
    where: 'the claims are in Postgres',
    variables: { DEDUP_STORE: 'postgres', POSTGRES_SCHEMA: schema },
    secrets: { POSTGRES_URL: url },
  };
}
