/**
 * Runs the baseline and each packaged function, one at a time, in a child process on the Functions Framework. This
 * process runs the servers and sends the pushes.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { seedFrom, type Stack, startStack, until } from 'pubsub-guarantees-emulator';
import { type Started, started } from 'pubsub-guarantees-packaging/started';
import { type Environment, QUEUE, WAKE_QUEUE } from '../app/environment.ts';
import { cpuMs } from '../cold-start/first-response.ts';
import { type Attributes, createPusher, DATA, numbered } from '../pushes.ts';
import { startRedisIfInstalled } from '../servers/redis.ts';

export type Run = Readonly<{
  /** The function's CPU time per message. */
  cpuMs: number;
  perSecond: number;
  /** The time from each push to its acknowledgement. */
  latenciesMs: readonly number[];
}>;

export type Subject = Readonly<{
  name: string;
  stack: Stack;
  url: string;
  /** Pushes new messages. Rejects unless the function forwards exactly `count` messages. */
  push: (count: number, outstanding: number) => Promise<Run>;
}>;

export type Case = Readonly<{
  name: string;
  target: string;
  /** A hand-written function in `programs/`. The default is the packaged function. */
  program?: string;
  /** The folder of other packaged functions, such as a release's. */
  folder?: string;
  env?: Environment;
  attributes?: Attributes;
}>;

const path = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));
const SEED = {
  topics: { incoming: { subscriptions: ['incoming-sub'] }, out: { subscriptions: ['out-sub'] }, dead: {} },
  queues: [QUEUE, WAKE_QUEUE],
};

export const DELAY_VARIABLES: Environment = {
  DELAY_QUEUE: QUEUE,
  REPUBLISHER_SERVICE: 'republisher',
  SOURCE_TOPIC: 'incoming',
};

export const MANY_KEYS: readonly Case[] = [
  { name: 'fifo, 50 keys', target: 'fifo', attributes: numbered(50) },
  { name: 'pipeline, 50 keys', target: 'pipeline', env: DELAY_VARIABLES, attributes: numbered(50) },
];

function cases(redisPort: number | undefined): readonly Case[] {
  const redis = { DEDUP_STORE: 'redis', REDIS_URL: `redis://127.0.0.1:${redisPort}` };
  return [
    { name: 'bare', target: 'bare', program: 'bare-forwarder' },
    { name: 'dedup, Firestore', target: 'dedup' },
    ...(redisPort === undefined ? [] : [{ name: 'dedup, Redis', target: 'dedup', env: redis }]),
    { name: 'delay', target: 'delay', env: DELAY_VARIABLES, attributes: () => ({ delay: '3600' }) },
    { name: 'fifo, 1 key', target: 'fifo', attributes: numbered(1) },
    ...MANY_KEYS,
  ];
}

/**
 * Starts and yields each function in turn, beginning with the baseline. A function runs until the caller requests the
 * next, and the servers are reset in between. `names` selects the functions, and defaults to all.
 */
export async function* subjects(
  print: (line: string) => void,
  names?: readonly string[],
): AsyncGenerator<Subject> {
  const stack = await packageAndStartStack();
  const redis = await startRedisIfInstalled(print);
  try {
    for (const each of cases(redis?.port)) {
      if (names !== undefined && !names.includes(each.name)) continue;
      {
        await using subject = await startSubject(each, stack);
        yield subject;
      }
      await stack.reset();
    }
  } finally {
    await redis?.close();
    await stack.close();
  }
}

export async function packageAndStartStack(): Promise<Stack> {
  await promisify(execFile)(process.execPath, ['--conditions=source', path('../../../packaging/src/cli.ts')]);
  return startLocalStack();
}

export const startLocalStack = (): Promise<Stack> =>
  startStack({ seed: seedFrom(SEED), appEngine: 'http://127.0.0.1:9' });

export async function startSubject(each: Case, stack: Stack): Promise<Subject & AsyncDisposable> {
  const running = await start(each, stack);
  return {
    name: each.name,
    stack,
    url: running.url,
    push: pusher(each, running, stack),
    [Symbol.asyncDispose]: () => running.close(),
  };
}

const start = ({ target, program, folder, env }: Case, { addresses }: Stack): Promise<Started> =>
  started({
    target,
    folder: folder ?? path(program ? `../programs/${program}.ts` : '../../../build/functions'),
    env: {
      NODE_ENV: 'production',
      GOOGLE_CLOUD_PROJECT: addresses.project,
      PUBSUB_EMULATOR_HOST: addresses.pubsub,
      FIRESTORE_EMULATOR_HOST: addresses.firestore,
      CLOUD_TASKS_EMULATOR_HOST: addresses.tasks,
      TARGET_TOPIC: 'out',
      DEAD_LETTER_TOPIC: 'dead',
      ...env,
    },
  });

function pusher({ name, attributes }: Case, running: Started, stack: Stack): Subject['push'] {
  const push = createPusher(running.url, 'incoming-sub');
  return async (count, outstanding) => {
    const [before, cpuBefore, begun] = [passedOn(stack), await cpuMs(running), performance.now()];
    const latenciesMs = await push(count, outstanding, attributes);
    // Waits for the publishes, because a held message is acknowledged before it is published.
    await until(() => passedOn(stack) - before === count, `${name} has passed on each message once`);
    const perSecond = (1_000 * count) / (performance.now() - begun);
    return { cpuMs: ((await cpuMs(running)) - cpuBefore) / count, perSecond, latenciesMs };
  };
}

/**
 * Publishes a backlog with one ordering key, and resolves to the messages that the function forwards per second. The
 * pushes come from an ordered subscription, as they do with `orderingKeys`.
 */
export async function measureOrderingKey({ name, stack, url }: Subject, count: number): Promise<number> {
  const project = `projects/${stack.addresses.project}`;
  const topic = `${project}/topics/ordered`;
  const call = async (method: string, resource: string, body: object): Promise<void> => {
    const response = await fetch(`${stack.addresses.control}/v1/${resource}`, {
      method,
      body: JSON.stringify(body),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${resource} failed: ${text}`);
  };
  await call('PUT', topic, {});
  await call('PUT', `${project}/subscriptions/ordered`, {
    topic,
    enableMessageOrdering: true,
    pushConfig: { pushEndpoint: url },
  });
  const messages = Array.from({ length: count }, () => ({ data: DATA, orderingKey: 'account' }));
  // A key has one message in flight, so the function makes one request for each. The backlog takes one more.
  let publishes = 0;
  const stopCounting = onPublish(stack, () => publishes++);
  const begun = performance.now();
  await call('POST', `${topic}:publish`, { messages });
  await until(() => publishes > count, `${name} has forwarded the key's messages`).finally(stopCounting);
  return (1_000 * count) / (performance.now() - begun);
}

/** Counts the messages on the target topic plus the tasks in the queue. */
function passedOn(stack: Stack): number {
  const { pubsub, tasks } = stack.state();
  return (pubsub as { backlog: number }).backlog + (tasks as { pending: number }).pending;
}

/** Calls `listener` for each Publish request, until the returned function is called. */
export const onPublish = (stack: Stack, listener: () => void): (() => void) =>
  stack.faults.attachCaller({
    kill: () => Promise.reject(new Error('This benchmark kills no process.')),
    async onCall({ method }) {
      if (method === 'Publish') listener();
      return {};
    },
  });
