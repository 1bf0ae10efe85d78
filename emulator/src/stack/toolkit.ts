/**
 * The whole toolkit on one machine: a stack, its topics and queue, the functions and the republisher in child
 * processes, and the sweep driven. It starts programs of this repository, and so runs inside it alone.
 *
 * Starting it ends with everything ready or with nothing left running.
 */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import type { Trigger } from '../firestore/index.ts';
import { freePorts } from '../free-ports.ts';
import { assertFree } from '../edge/grpc-server.ts';
import { type JobsDatabase, migrated, startDatabase } from '../postgres/jobs-database.ts';
import { isObject } from '../edge/proto-json.ts';
import type { ClaimsInPostgres } from './children.ts';
import type { OpenDesk } from './desk.ts';
import { isTold } from './log-line.ts';
import { openStack } from './open.ts';
import { type FunctionUrls, type Programs, startPrograms } from './programs.ts';
import { deskEndpoint, NEVER_EXPIRES, pushEndpoint } from './provision.ts';
import { assertRedis } from './redis-check.ts';
import type { SavedStack } from './saved-stack.ts';
import { LISTENERS } from './services.ts';
import type { Stack, StackAddresses } from './stack-types.ts';
import type { StackOptions } from './stack-options.ts';
import type { Swept } from './sweeping.ts';
import {
  EXAMPLE_SAGAS,
  FUNCTIONS,
  OUTBOX_ROWS,
  PACKAGES,
  PROGRAMS,
  type ProgramPorts,
  programPorts,
  SUBSCRIPTIONS,
  urlOf,
} from './topology.ts';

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
    swept?: Swept;
  }>;

/** `postgres`: a URL for clients, of a Postgres that the stack has started. */
export type ToolkitAddresses = StackAddresses &
  Readonly<{ functions: FunctionUrls; republisher: string; postgres?: string }>;

/** Ten ports in a row from `portBase`: those of the stack, the republisher, `dedup`, `delay`, `fifo`, `pipeline`, `saga`. */
export type Toolkit = Omit<Stack, 'addresses'> &
  Readonly<{
    addresses: ToolkitAddresses;
    functions: Programs['functions'];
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
  const { sagas = EXAMPLE_SAGAS, outboxTrigger = false, outcomes = false, ...others } = more;
  const { triggers = [], isolate = false, keepDeadLetters = false, swept, ...rest } = others;
  for (const folder of Object.values(PACKAGES)) {
    if (!existsSync(folder))
      throw new Error(
        `the toolkit's programs are not here: there is no ${folder}; accepted: a clone of the repository, or startStack for the servers alone`,
      );
  }
  const withRedis = store === 'redis';
  if (withRedis) await assertRedis(redisUrl);
  const postgres = store === 'postgres' ? await claimsIn(postgresUrl, options.log) : undefined;
  const ports = await choosePorts(options.portBase);
  const urls = Object.fromEntries(FUNCTIONS.map((name) => [name, urlOf(ports[name])])) as FunctionUrls;
  let programs: Programs | undefined;
  let control = '';
  const stack = await openStack(
    {
      ...rest,
      appEngine: urlOf(ports.republisher),
      triggers: outboxTrigger ? [...triggers, outboxTriggerTo(urls.saga)] : triggers,
    },
    {
      addresses: {
        functions: urls,
        republisher: urlOf(ports.republisher),
        ...(database !== undefined && { postgres: database.url }),
      },
      saved: { functions: urls },
      desk: loadDesk,
      secrets: { REDIS_URL: redisUrl ?? '', POSTGRES_URL: postgres?.url ?? '' },
      adopt: (saved) => lasting(repointed(saved, urls, control)),
      ...(withRedis && { unsavable: 'the claims are in Redis, which is not the stack’s' }),
      ...(database !== undefined && { unsavable: 'the jobs are in Postgres, which is not the stack’s' }),
      ...(postgres !== undefined && { unsavable: 'the claims are in Postgres, which is not the stack’s' }),
      async start(addresses, closers, log, sight) {
        control = addresses.control;
        const pushRetryPolicy = options.official !== true && options.external?.pubsub === undefined;
        const settings = {
          ports,
          addresses,
          sagas,
          redisUrl: withRedis ? redisUrl : undefined,
          postgres,
          log: outcomes ? (line: string) => void (isTold(line) && log(line)) : log,
          outcomes,
          isolate,
          swept,
          pushRetryPolicy,
          keepDeadLetters,
        };
        programs = await startPrograms(settings, urls, closers, sight);
        return programs.extended;
      },
    },
  );
  const { functions } = programs ?? neverStarted();
  return { ...stack, addresses: stack.addresses as ToolkitAddresses, functions };
}

/** A schema for this run: a database outlives the stack, whose topics and messages are new each time. */
async function claimsIn(
  url: string | undefined,
  log: (line: string) => void = () => undefined,
): Promise<ClaimsInPostgres> {
  // `claims migrate` checks the rest of the URL.
  if (url === undefined || !/^postgres(?:ql)?:\/\/\S/.test(url))
    throw new Error('--postgres-url is no URL of Postgres; accepted: postgresql://user@host:5432/database');
  const schema = `claims_${randomUUID().slice(0, 8)}`;
  await migrated('claims', url, schema);
  log(`the claims of once are in Postgres, in the schema ${schema}; everything else is in Firestore`);
  return { url, schema };
}

/** Its sources, as the programs are run from theirs. */
async function loadDesk(): Promise<OpenDesk> {
  const { localDesk } = (await import(
    new URL('src/index.ts', pathToFileURL(PACKAGES.desk)).href
  )) as Readonly<{
    localDesk: OpenDesk;
  }>;
  return localDesk;
}

/** What Terraform makes with `outbox_trigger`: to a function that has the relay. */
const outboxTriggerTo = (functionUrl: string): Trigger => ({
  collection: OUTBOX_ROWS,
  url: `${functionUrl}/outbox`,
});

/** The ports of the programs: after those of the stack, or any that are free. */
async function choosePorts(base: number | undefined): Promise<ProgramPorts> {
  if (base === undefined) return programPorts(await freePorts(PROGRAMS.length));
  const ports = PROGRAMS.map((_, index) => base + LISTENERS.length + index);
  await Promise.all(ports.map(assertFree));
  return programPorts(ports);
}

/**
 * The pushes of a saved toolkit went to its own functions, which are somewhere else now: those of another toolkit, if
 * one runs there.
 */
function repointed(saved: SavedStack, urls: FunctionUrls, control: string): SavedStack {
  const moved = new Map(
    FUNCTIONS.flatMap((name) => {
      const before = saved.functions?.[name];
      return before === undefined ? [] : [[pushEndpoint(before), pushEndpoint(urls[name])] as const];
    }),
  );
  const here = (endpoint: string): string =>
    endpoint.endsWith(deskEndpoint('')) ? deskEndpoint(control) : (moved.get(endpoint) ?? endpoint);
  return withSubscriptions(saved, (each) => {
    const { pushConfig } = each;
    if (!isObject(pushConfig) || typeof pushConfig['pushEndpoint'] !== 'string') return each;
    return { ...each, pushConfig: { ...pushConfig, pushEndpoint: here(pushConfig['pushEndpoint']) } };
  });
}

/** The topology's subscriptions never expire, also those of a state that was saved when they still did. */
const lasting = (saved: SavedStack): SavedStack =>
  withSubscriptions(saved, (each) =>
    SUBSCRIPTIONS.has(String(each['name'])) ? { ...each, ...NEVER_EXPIRES } : each,
  );

function withSubscriptions(
  saved: SavedStack,
  change: (each: Readonly<Record<string, unknown>>) => object,
): SavedStack {
  const { pubsub } = saved;
  if (pubsub === undefined) return saved;
  const subscriptions: unknown = Reflect.get(pubsub, 'subscriptions');
  // Whatever else it is, the server refuses it and says where.
  if (!Array.isArray(subscriptions)) return saved;
  const changed = subscriptions.map((each: unknown) => (isObject(each) ? change(each) : each));
  return { ...saved, pubsub: { ...pubsub, subscriptions: changed } };
}

function neverStarted(): never {
  throw new Error('the programs of the toolkit were not started');
}
