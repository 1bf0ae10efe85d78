/** Runs a subscriber on its own topic of the local Pub/Sub server, which also sends the pushes and signs their tokens. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort, type Stack } from 'pubsub-guarantees-emulator';
import type { Usage } from '../programs/parts/probe.ts';
import { AUDIENCE, CALLER, type Environment, PROJECT, subscriberEnvironment } from './environment.ts';
import { startProgram, usageDuring } from './program.ts';

export type Servers = Readonly<{ stack: Stack; environment: Environment; keys: Environment }>;
export type Setup = Readonly<{
  delivery: 'pull' | 'push';
  once?: boolean;
  isDev?: boolean;
  /** The bare subscriber holds as many messages as the app's, and acknowledges them as soon. */
  hasSameFlowControl?: boolean;
}>;

export type Subscriber = AsyncDisposable &
  Readonly<{
    /** Builds a backlog while the process is suspended, and measures the process until it has acknowledged all of it. */
    drain(count: number, bytes?: number): Promise<Usage>;
    /** Publishes one message at a time. */
    trickle(count: number, perSecond: number): Promise<Usage>;
  }>;

const MESSAGE_BYTES = 200;
const PUBLISH_BATCH = 500;
const POLL_INTERVAL_MS = 20;
const DRAIN_TIMEOUT_MS = 300_000;

export async function startSubscriber(
  side: 'app' | 'bare',
  setup: Setup,
  servers: Servers,
): Promise<Subscriber> {
  const { delivery, once = false, isDev = false } = setup;
  const { stack } = servers;
  const name = `${side}-${randomUUID()}`;
  const port = await freePort();
  const localUrl = `http://127.0.0.1:${port}/`;
  const isPush = delivery === 'push';
  const call = async (method: string, path: string, body: object): Promise<void> => {
    const url = `${stack.addresses.control}/v1/projects/${PROJECT}/${path}`;
    const response = await fetch(url, { method, body: JSON.stringify(body) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path} failed: ${text}`);
  };
  const pushConfig = {
    pushEndpoint: `${localUrl}?subscription=${name}`,
    oidcToken: { serviceAccountEmail: CALLER, audience: AUDIENCE },
  };
  await call('PUT', `topics/${name}`, {});
  await call('PUT', `subscriptions/${name}`, {
    topic: `projects/${PROJECT}/topics/${name}`,
    ackDeadlineSeconds: 600,
    ...(isPush && { pushConfig }),
  });
  const program = await startProgram(side === 'bare' && isPush ? 'bare-endpoint' : `${side}-subscriber`, {
    ...servers.environment,
    ...subscriberEnvironment(name, { once, ...(isPush && { serviceUrl: isDev ? localUrl : AUDIENCE }) }),
    ...(isPush && { ...servers.keys, PORT: String(port) }),
    ...(setup.hasSameFlowControl && { SAME_FLOW_CONTROL: 'on' }),
    ...(isDev && { LOCAL_STACK_CONTROL: stack.addresses.control }),
  });
  const publish = async (count: number, bytes: number): Promise<void> => {
    const message = { data: Buffer.alloc(bytes, 'x').toString('base64') };
    for (let left = count; left > 0; left -= PUBLISH_BATCH) {
      const messages = Array.from({ length: Math.min(left, PUBLISH_BATCH) }, () => message);
      await call('POST', `topics/${name}:publish`, { messages });
    }
  };
  return {
    drain: (count, bytes = MESSAGE_BYTES) =>
      usageDuring(program, count, async () => {
        await program.suspendDuring(() => publish(count, bytes));
        await waitUntilAcknowledged(stack);
      }),
    trickle: (count, perSecond) =>
      usageDuring(program, count, async () => {
        for (let sent = 0; sent < count; sent += 1)
          await Promise.all([publish(1, MESSAGE_BYTES), sleep(1_000 / perSecond)]);
        await waitUntilAcknowledged(stack);
      }),
    [Symbol.asyncDispose]: () => program[Symbol.asyncDispose](),
  };
}

async function waitUntilAcknowledged(stack: Stack): Promise<void> {
  const deadline = performance.now() + DRAIN_TIMEOUT_MS;
  while (performance.now() < deadline) {
    const { backlog, outstanding } = stack.state().pubsub as Readonly<{
      backlog: number;
      outstanding: number;
    }>;
    if (backlog + outstanding === 0) return;
    await sleep(POLL_INTERVAL_MS);
  }
  throw new Error(`A subscriber did not acknowledge its messages within ${DRAIN_TIMEOUT_MS} ms.`);
}
