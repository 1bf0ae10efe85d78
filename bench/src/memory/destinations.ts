/** Runs the local stack and an HTTP endpoint, and records the messages that a program passes on to either. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { seedFrom, type Stack, startStack } from 'pubsub-guarantees-emulator';
import { createGrpcClient } from '../../../emulator/src/edge/grpc-call.ts';
import { cloudTasksDefinition } from '../../../emulator/src/edge/protos.ts';
import { AUDIENCE } from '../app/environment.ts';
import { MESSAGE_ID, SLOW_MS } from './loads.ts';
import { TOPOLOGY } from './programs.ts';

export type Destinations = AsyncDisposable &
  Readonly<{ stack: Stack; endpointUrl: string; arrived: ReadonlySet<string> }>;

/** The request of a task in the wake queue. */
type WakeUp = Readonly<{ url: string; body: Buffer }>;

type CallRequest = Readonly<{
  messages?: readonly Readonly<{ attributes: Readonly<Record<string, string>> }>[];
  task?: Readonly<{
    scheduleTime?: Readonly<{ seconds: unknown }>;
    httpRequest?: WakeUp;
    appEngineHttpRequest?: Readonly<{ body: Buffer }>;
  }>;
}>;

/** A body has its message's ID and attributes within this many bytes of its start. */
const HEAD_BYTES = 2_000;

const idsIn = (body: Buffer | undefined): string[] =>
  MESSAGE_ID.exec(body?.toString('latin1', 0, HEAD_BYTES) ?? '') ?? [];

async function waitIfSlow(ids: readonly string[]): Promise<void> {
  if (ids.some((id) => id.startsWith('slow'))) await sleep(SLOW_MS);
}

/**
 * The queues are paused, because their tasks have the deployed URLs. `dispatch` sends a task's request when it is due.
 * A delayed message has arrived when its task exists, unless the program is the republisher, which must publish it.
 */
export async function startDestinations(
  dispatch: (path: string, body: Buffer) => void,
  isRepublisher: boolean,
): Promise<Destinations> {
  const seed = seedFrom({
    topics: TOPOLOGY.topics.map(({ name }) => name),
    subscriptions: TOPOLOGY.subscriptions.map(({ name, topic, ackDeadlineSeconds }) => ({
      name,
      topic,
      ackDeadlineSeconds,
    })),
    queues: Object.values(TOPOLOGY.queues),
  });
  const stack = await startStack({ seed, appEngine: 'http://127.0.0.1:9' });
  const tasks = createGrpcClient(stack.addresses.tasks, cloudTasksDefinition());
  for (const name of Object.values(TOPOLOGY.queues)) await tasks.call('PauseQueue', { name });
  tasks.close();
  const arrived = new Set<string>();
  const record = (ids: readonly string[]): void => ids.forEach((id) => arrived.add(id));
  stack.faults.attachCaller({
    kill: () => Promise.reject(new Error('This benchmark injects no fault.')),
    async onCall({ resource, request }) {
      const { messages = [], task } = request as CallRequest;
      const dueMs = 1_000 * (Number(task?.scheduleTime?.seconds ?? 0) + 1);
      const whenDue = (send: () => void): void =>
        void setTimeout(send, Math.max(0, dueMs - Date.now())).unref();
      const { httpRequest: wakeUp, appEngineHttpRequest: delayed } = task ?? {};
      if (wakeUp) whenDue(() => dispatch(wakeUp.url.slice(AUDIENCE.length), wakeUp.body));
      if (delayed && isRepublisher) {
        // The next occurrence of a recurring message is not part of the load.
        whenDue(
          () => idsIn(delayed.body).some((id) => arrived.has(id)) || dispatch('/republish', delayed.body),
        );
        return { applied: () => undefined };
      }
      const ids = resource.endsWith('/topics/out')
        ? messages.flatMap(({ attributes }) => idsIn(Buffer.from(JSON.stringify(attributes))))
        : idsIn(delayed?.body);
      await waitIfSlow(ids);
      return { applied: (status) => record(status === 'OK' ? ids : []) };
    },
  });
  const endpoint = createServer((request, response) => {
    const respond = async (body: Buffer): Promise<void> => {
      const ids = idsIn(body);
      await waitIfSlow(ids);
      record(ids);
      response.writeHead(204).end();
    };
    buffer(request).then(respond, () => response.destroy());
  });
  // The client closes idle connections, so that it never reuses one that is being closed.
  endpoint.keepAliveTimeout = 0;
  await once(endpoint.listen(0, '127.0.0.1'), 'listening');
  return {
    stack,
    endpointUrl: `http://127.0.0.1:${(endpoint.address() as AddressInfo).port}`,
    arrived,
    async [Symbol.asyncDispose]() {
      endpoint.close().closeAllConnections();
      await stack.close();
    },
  };
}
