/**
 * The cold-start cases. Each defines a packaged function's environment, the client libraries that it needs, and a first
 * request that is processed fully, up to a publish or a task creation.
 */
import { ack, compose, type Context, silent, systemClock } from 'pubsub-guarantees';
import { delay } from 'pubsub-guarantees/delay';

export type Case = Readonly<{
  name: string;
  /** The function's entry point, or undefined for the republisher. */
  target?: string;
  env: Readonly<Record<string, string>>;
  /** The client libraries that the baseline program also imports. */
  clients: readonly string[];
  attributes?: Readonly<Record<string, string>>;
}>;

const PUBSUB = '@google-cloud/pubsub';
const FIRESTORE = '@google-cloud/firestore';
/** The functions create tasks through google-gax, so they do not import `@google-cloud/tasks`. */
const TASKS = 'google-gax';
export const LOCATION = 'projects/demo-project/locations/us-central1';
export const QUEUE = `${LOCATION}/queues/delay-queue`;
export const TOPICS = ['incoming', 'out', 'dead-letters'];

/** Omits the Redis case if `redisPort` is undefined. */
export function cases(redisPort: number | undefined): readonly Case[] {
  const later = { DELAY_QUEUE: QUEUE, REPUBLISHER_SERVICE: 'republisher' };
  return [
    { name: 'dedup', target: 'dedup', env: {}, clients: [PUBSUB, FIRESTORE] },
    ...(redisPort === undefined
      ? []
      : [
          {
            name: 'dedup on Redis',
            target: 'dedup',
            env: { DEDUP_STORE: 'redis', REDIS_URL: `redis://127.0.0.1:${redisPort}` },
            clients: [PUBSUB, 'ioredis'],
          },
        ]),
    { name: 'delay', target: 'delay', env: later, clients: [PUBSUB, TASKS], attributes: { delay: '3600' } },
    {
      name: 'fifo',
      target: 'fifo',
      env: {},
      clients: [PUBSUB, FIRESTORE],
      attributes: { sequence: '1', sequenceKey: 'KEY' },
    },
    {
      name: 'pipeline',
      target: 'pipeline',
      env: { ...later, SOURCE_TOPIC: 'incoming' },
      clients: [PUBSUB, FIRESTORE, TASKS],
      attributes: { sequence: '1', sequenceKey: 'KEY' },
    },
    {
      name: 'republisher',
      env: { DELAY_QUEUE: QUEUE, ALLOWED_TOPICS: 'out', GAE_ENV: 'standard' },
      clients: [PUBSUB, TASKS, 'google-auth-library'],
    },
  ];
}

/** Builds a unique push request, because a repeated key or ID would take a different code path. */
export function pushBody({ attributes = {} }: Case, unique: string): Buffer {
  const own = Object.entries(attributes).map(([key, value]) => [key, value === 'KEY' ? unique : value]);
  const message = {
    messageId: unique,
    data: Buffer.from('cold').toString('base64'),
    attributes: Object.fromEntries(own),
    publishTime: new Date().toISOString(),
  };
  return Buffer.from(
    JSON.stringify({ message, subscription: 'projects/demo-project/subscriptions/incoming-sub' }),
  );
}

/** Uses the delay middleware to build the body of a task that is already due. */
export async function taskBody(unique: string): Promise<Buffer> {
  let body: Uint8Array = Buffer.alloc(0);
  const queue = {
    overheadBytes: 0,
    create: async (task: Readonly<{ body: Uint8Array }>) => {
      ({ body } = task);
      return 'created' as const;
    },
  };
  const clock = systemClock();
  const stage = compose(
    async () => ack(),
    [delay(queue, { clock, topic: 'projects/demo-project/topics/out' })],
  );
  const context = { consumer: 'delay', source: 'in', log: silent } as unknown as Context;
  const publishTime = new Date(clock.now() - 5_000);
  await stage({ id: unique, data: Buffer.from('cold'), attributes: { delay: '5' }, publishTime }, context);
  return Buffer.from(body);
}
