/** The stack of `npm start`: the topology of toolkit.yaml, with a choice of stores. */
import { randomUUID } from 'node:crypto';
import { programPath } from '../assets.ts';
import type { FunctionKind } from '../config/index.ts';
import { type JobsDatabase, migrated, startDatabase } from '../postgres/jobs-database.ts';
import type { FunctionControl } from './programs.ts';
import { assertRedis } from './redis-check.ts';
import type { StackOptions } from './stack-options.ts';
import type { Stack, StackAddresses } from './stack-types.ts';
import { startTopology } from './start-topology.ts';
import { toolkitTopology } from './toolkit-topology.ts';
import { portCount, urlOfFunction } from './topology.ts';

/** The toolkit has one function of each kind, named after its kind. */
type FunctionName = FunctionKind;

export const TOOLKIT_PORT_COUNT = portCount(5);

/** The default collection of the outbox's rows. */
const OUTBOX_ROWS = 'pubsub-guarantees-outbox-rows';

export type ToolkitOptions = Omit<StackOptions, 'services' | 'project' | 'appEngine' | 'seed'> &
  Readonly<{
    /** Where the claims of `once` live. Default: firestore. */
    store?: 'firestore' | 'redis' | 'postgres';
    /** Required with `store: 'redis'`. Then nothing can be saved, loaded or reset: the claims are not the stack's. */
    redisUrl?: string;
    /**
     * For `store: 'postgres'`: a database, in which the stack makes a schema of its own that stays. Default: a Postgres of the
     * machine that ends with the stack. Nothing can be saved, loaded or reset in either case.
     */
    postgresUrl?: string;
    /** A file whose default export is the list of the sagas that the function `saga` runs. Default: the example's. */
    sagas?: string;
    /** Whether a trigger on the outbox's default collection tells the function `saga` of each row. Default: false. */
    outboxTrigger?: boolean;
    /**
     * Also one line for each message that a function acknowledges as a duplicate or as stale, or holds for its turn.
     * Default: false.
     */
    outcomes?: boolean;
    /**
     * Whether the desk stores dead letters, and each function has a return topic for them. The first dead letter then loads
     * the desk into this process, whose calls count in a plan of faults. Default: false.
     */
    keepDeadLetters?: boolean;
    /** Also a Postgres with the tables of jobs. Then nothing can be saved, loaded or reset. Default: false. */
    jobs?: boolean;
    /** A process for each function, on functions-framework as it is deployed. Default: false, one process for all. */
    isolate?: boolean;
    /**
     * The functions whose sweep the stack calls, every five seconds and after each move of the clock. A test that moves the
     * clock often is faster when it names only those that it uses. Default: all that have a sweep.
     */
    swept?: readonly Exclude<FunctionName, 'dedup'>[];
  }>;

/** `postgres`: a URL for clients, of a Postgres that the stack has started. */
export type ToolkitAddresses = StackAddresses &
  Readonly<{ functions: Readonly<Record<FunctionName, string>>; republisher: string; postgres?: string }>;

/** Ten ports in a row from `portBase`: those of the stack, the republisher, `dedup`, `delay`, `fifo`, `pipeline`, `saga`. */
export type Toolkit = Omit<Stack, 'addresses'> &
  Readonly<{
    addresses: ToolkitAddresses;
    functions: FunctionControl<FunctionName>;
  }>;

/** Rejects as `startStack` does, and when a program does not start, or Redis or Postgres does not answer. */
export async function startToolkit(options: ToolkitOptions = {}): Promise<Toolkit> {
  const { jobs = false, ...without } = options;
  const isForClaims = without.store === 'postgres' && without.postgresUrl === undefined;
  if (!jobs && !isForClaims) return started(without);
  const database = await startDatabase(jobs ? '--jobs' : '--store postgres', jobs);
  try {
    const toolkit = await started(without, database);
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

async function started(options: Omit<ToolkitOptions, 'jobs'>, database?: JobsDatabase): Promise<Toolkit> {
  const { store = 'firestore', redisUrl, postgresUrl = database?.url, ...more } = options;
  const {
    sagas = programPath('exampleSagas'),
    outboxTrigger = false,
    keepDeadLetters = false,
    ...rest
  } = more;
  let claims: OutsideClaims | undefined;
  if (store === 'redis') claims = await claimsInRedis(redisUrl);
  if (store === 'postgres') claims = await claimsInPostgres(postgresUrl, options.log);
  const topology = toolkitTopology({
    sagas,
    keepDeadLetters,
    hasRetryPolicy: options.official !== true && options.external?.pubsub === undefined,
    claimStore: { ...claims?.variables, ...claims?.secrets },
  });
  const outside = claims?.where ?? (database && 'the jobs are in Postgres');
  const running = await startTopology(topology, {
    ...rest,
    // Terraform's `outbox_trigger` creates the same trigger, to a function that has the relay.
    functionTriggers: (urls) =>
      outboxTrigger ? [{ collection: OUTBOX_ROWS, url: `${urlOfFunction('saga', urls)}/outbox` }] : [],
    ...(outside !== undefined && {
      outside: {
        unsavable: `${outside}, which is not the stack’s`,
        addresses: database === undefined ? {} : { postgres: database.url },
        secrets: claims?.secrets ?? {},
      },
    }),
  });
  return { ...running, addresses: running.addresses as ToolkitAddresses };
}

/** Such a store outlives the stack, whose topics and messages are new each time. Each run has its own namespace in it. */
type OutsideClaims = Readonly<{
  where: string;
  variables: Readonly<Record<string, string>>;
  secrets: Readonly<Record<string, string>>;
}>;

async function claimsInRedis(url: string | undefined): Promise<OutsideClaims> {
  await assertRedis(url);
  return {
    where: 'the claims are in Redis',
    variables: { DEDUP_STORE: 'redis', REDIS_PREFIX: `local-${randomUUID()}:` },
    secrets: { REDIS_URL: url ?? '' },
  };
}

async function claimsInPostgres(url: string | undefined, log: ToolkitOptions['log']): Promise<OutsideClaims> {
  // `claims migrate` checks the rest of the URL.
  if (url === undefined || !/^postgres(?:ql)?:\/\/\S/.test(url))
    throw new Error('--postgres-url is no URL of Postgres; accepted: postgresql://user@host:5432/database');
  const schema = `claims_${randomUUID().slice(0, 8)}`;
  await migrated('claims', url, schema);
  log?.(`the claims of once are in Postgres, in the schema ${schema}; everything else is in Firestore`);
  return {
    where: 'the claims are in Postgres',
    variables: { DEDUP_STORE: 'postgres', POSTGRES_SCHEMA: schema },
    secrets: { POSTGRES_URL: url },
  };
}
