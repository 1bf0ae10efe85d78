/**
 * Runs the baseline and each packaged function, one at a time, in a child process on the Functions Framework. This
 * process runs the servers and sends the pushes.
 */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { Agent, request } from 'node:http';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { seedFrom, type Stack, startStack, until } from 'pubsub-guarantees-emulator';
import { type Started, started } from 'pubsub-guarantees-packaging/started';
import { QUEUE } from '../app/environment.ts';
import { cpuMs } from '../cold-start/first-response.ts';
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
  /** Pushes new messages. Rejects unless the function forwards exactly `count` messages. */
  push: (count: number, outstanding: number) => Promise<Run>;
}>;

type Strings = Readonly<Record<string, string>>;
type Case = Readonly<{
  name: string;
  target: string;
  env?: Strings;
  attributes?: (index: number, run: string) => Strings;
}>;

const path = (relative: string): string => fileURLToPath(new URL(relative, import.meta.url));
const DATA = Buffer.alloc(200, 'x').toString('base64');
const SOURCE = 'projects/demo-project/subscriptions/incoming-sub';
const SEED = {
  topics: { incoming: { subscriptions: ['incoming-sub'] }, out: { subscriptions: ['out-sub'] }, dead: {} },
  queues: [QUEUE],
};

const numbered =
  (keys: number) =>
  (index: number, run: string): Strings => ({
    sequenceKey: `${run}-${index % keys}`,
    sequence: String(Math.floor(index / keys) + 1),
  });

function cases(redisPort: number | undefined): readonly Case[] {
  const later = { DELAY_QUEUE: QUEUE, REPUBLISHER_SERVICE: 'republisher', SOURCE_TOPIC: 'incoming' };
  const redis = { DEDUP_STORE: 'redis', REDIS_URL: `redis://127.0.0.1:${redisPort}` };
  return [
    { name: 'bare', target: 'bare' },
    { name: 'dedup, Firestore', target: 'dedup' },
    ...(redisPort === undefined ? [] : [{ name: 'dedup, Redis', target: 'dedup', env: redis }]),
    { name: 'delay', target: 'delay', env: later, attributes: () => ({ delay: '3600' }) },
    { name: 'fifo, 1 key', target: 'fifo', attributes: numbered(1) },
    { name: 'fifo, 50 keys', target: 'fifo', attributes: numbered(50) },
    { name: 'pipeline, 50 keys', target: 'pipeline', env: later, attributes: numbered(50) },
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
  await promisify(execFile)(process.execPath, ['--conditions=source', path('../../../packaging/src/cli.ts')]);
  const stack = await startStack({ seed: seedFrom(SEED), appEngine: 'http://127.0.0.1:9' });
  const redis = await startRedisIfInstalled(print);
  try {
    for (const each of cases(redis?.port)) {
      if (names !== undefined && !names.includes(each.name)) continue;
      const running = await start(each, stack);
      try {
        yield { name: each.name, stack, push: pusher(each, running, stack) };
      } finally {
        await running.close();
      }
      await stack.reset();
    }
  } finally {
    await redis?.close();
    await stack.close();
  }
}

const start = ({ target, env }: Case, { addresses }: Stack): Promise<Started> =>
  started({
    target,
    folder: path(target === 'bare' ? '../programs/bare-forwarder.ts' : '../../../build/functions'),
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
  const agent = new Agent({ keepAlive: true, maxFreeSockets: Infinity, timeout: 60_000 });
  return async (count, outstanding) => {
    const run = randomUUID();
    const latenciesMs: number[] = [];
    const [before, cpuBefore, begun] = [passedOn(stack), await cpuMs(running), performance.now()];
    let next = 0;
    const send = async (): Promise<void> => {
      for (let index = next++; index < count; index = next++) {
        const message = {
          messageId: `${run}-${index}`,
          data: DATA,
          attributes: attributes?.(index, run) ?? {},
          publishTime: new Date(),
        };
        const sent = performance.now();
        await deliver(running.url, agent, JSON.stringify({ message, subscription: SOURCE }));
        latenciesMs.push(performance.now() - sent);
      }
    };
    await Promise.all(Array.from({ length: outstanding }, send));
    // Waits for the publishes, because a held message is acknowledged before it is published.
    await until(() => passedOn(stack) - before === count, `${name} has passed on each message once`);
    const perSecond = (1_000 * count) / (performance.now() - begun);
    return { cpuMs: ((await cpuMs(running)) - cpuBefore) / count, perSecond, latenciesMs };
  };
}

/** Counts the messages on the target topic plus the tasks in the queue. */
function passedOn(stack: Stack): number {
  const { pubsub, tasks } = stack.state();
  return (pubsub as { backlog: number }).backlog + (tasks as { pending: number }).pending;
}

const MOST_ATTEMPTS = 5;

/** Sends a push and retries after a failure, as Pub/Sub would. */
async function deliver(url: string, agent: Agent, body: string): Promise<void> {
  const options = { method: 'POST', agent, headers: { 'content-type': 'application/json' } };
  for (let attempt = 1; ; attempt++) {
    const answer = await new Promise<number | string | undefined>((resolve) => {
      request(url, options, (response) => response.resume().once('end', () => resolve(response.statusCode)))
        .once('error', (error) => resolve(error.message))
        .end(body);
    });
    if (answer === 204) return;
    if (attempt === MOST_ATTEMPTS) throw new Error(`a push failed ${attempt} times, last with ${answer}`);
  }
}
