/** Runs one process of a program against its own local stack, and delivers loads to it. */
import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Firestore } from '@google-cloud/firestore';
import { started } from 'pubsub-guarantees-packaging/started';
import { createGrpcClient } from '../../../emulator/src/edge/grpc-call.ts';
import { pubsubServiceDefinitions } from '../../../emulator/src/edge/protos.ts';
import { AUDIENCE, CALLER, PROJECT } from '../app/environment.ts';
import { cpuMs } from '../cold-start/first-response.ts';
import { inLanes } from '../messages.ts';
import { DEPLOYED_CONCURRENCY } from '../pushes.ts';
import { dueTask, pushBody, recurringTasks } from './bodies.ts';
import { type Connect, withEmulatorVariables } from './connections.ts';
import { startDestinations } from './destinations.ts';
import { type Load, type LoadMessage, requestsInFlight } from './loads.ts';
import { type Program, TOPOLOGY } from './programs.ts';
import { sendUntilAccepted } from './send.ts';

/** `peakMib` is the peak resident memory since the process started. `missing` counts the load's messages. */
export type LoadResult = Readonly<{
  load: string;
  peakMib: number;
  missing: number;
  seconds: number;
  cpuMs: number;
  /** The process has exited, or the load has timed out. */
  hasEnded: boolean;
}>;

const LOAD_TIMEOUT_MS = 600_000;
const POLL_INTERVAL_MS = 100;
const SWEEP_INTERVAL_MS = 60_000;

/** Yields the result of each load. If the process exits or a load times out, it ends and prints the program's last output. */
export async function* runLoads(
  program: Program,
  loads: readonly Load[],
  print: (line: string) => void,
  connect: Connect = withEmulatorVariables,
): AsyncGenerator<LoadResult> {
  await using resources = new AsyncDisposableStack();
  const stop = new AbortController();
  const post = (path: string, body: readonly Buffer[]): Promise<void> =>
    sendUntilAccepted(running.url + path, headers, body, stop.signal);
  const { stack, endpointUrl, arrived } = resources.use(
    await startDestinations((path, body) => void post(path, [body]), program.input.kind === 'task'),
  );
  const { signer, options } = await connect(program, { stack, endpointUrl }, resources);
  const headers = {
    authorization: `Bearer ${signer.token({ audience: AUDIENCE, email: CALLER })}`,
    'x-appengine-queuename': basename(TOPOLOGY.queues.delay ?? ''),
  };
  const env = { ...options.env, NODE_ENV: 'production' };
  const running = resources.adopt(await started({ ...options, env }), (each) => each.close());
  process.env['FIRESTORE_EMULATOR_HOST'] = stack.addresses.firestore;
  const store = resources.adopt(
    new Firestore({ projectId: PROJECT, databaseId: program.env['FIRESTORE_DATABASE'] ?? '(default)' }),
    (client) => client.terminate(),
  );
  const publisher = resources.adopt(
    createGrpcClient(stack.addresses.pubsub, pubsubServiceDefinitions().publisher, LOAD_TIMEOUT_MS),
    (client) => client.close(),
  );
  resources.defer(() => stop.abort());
  const { sweepPath } = program;
  if (sweepPath !== undefined)
    resources.adopt(
      setInterval(() => void post(sweepPath, []), SWEEP_INTERVAL_MS),
      clearInterval,
    );

  async function send(message: LoadMessage): Promise<void> {
    const { input } = program;
    if (stop.signal.aborted) return;
    if (input.kind === 'task') return post('/republish', [await dueTask(store, message)]);
    const { data, attributes } = message;
    if (input.kind === 'pull') {
      const topic = `projects/${PROJECT}/topics/${input.topic}`;
      return void (await publisher.call('Publish', { topic, messages: [{ data, attributes }] }));
    }
    // A numbered message cannot have a delay.
    const pushed = input.delay
      ? { ...message, attributes: { dedupId: message.id, delay: input.delay } }
      : message;
    return post(input.path, pushBody(pushed, `projects/${PROJECT}/subscriptions/${input.subscription}`));
  }

  async function waitUntil(isDone: () => boolean): Promise<void> {
    while (!stop.signal.aborted && !isDone()) await sleep(POLL_INTERVAL_MS);
  }

  async function deliver({ batches, isRecurring }: Load): Promise<void> {
    for (const batch of batches) {
      if (isRecurring) {
        const tasks = await recurringTasks(store, batch);
        await inLanes(tasks, DEPLOYED_CONCURRENCY, () => (task) => post('/republish', [task]));
      } else await inLanes(batch, requestsInFlight(batch), () => send);
      await waitUntil(() => (stack.state().pubsub as { backlog: number }).backlog === 0);
    }
  }

  let peakMib = 0;
  /** Ends the load if the process has exited. */
  async function readPeak(): Promise<void> {
    const status = await readFile(`/proc/${running.pid}/status`, 'utf8').catch(() => '');
    const kibibytes = /^VmHWM:\s+(\d+)/m.exec(status)?.[1];
    if (kibibytes === undefined) stop.abort();
    else peakMib = Math.ceil(Number(kibibytes) / 1_024);
  }
  resources.adopt(
    setInterval(() => void readPeak(), POLL_INTERVAL_MS),
    clearInterval,
  );

  for (const load of loads) {
    const begun = performance.now();
    const startCpuMs = await cpuMs(running);
    const timeout = setTimeout(() => stop.abort(), LOAD_TIMEOUT_MS).unref();
    const messages = load.batches.flat();
    const countMissing = (): number => messages.filter(({ id }) => !arrived.has(id)).length;
    await deliver(load);
    await waitUntil(() => countMissing() === 0);
    clearTimeout(timeout);
    await readPeak();
    const seconds = Math.round((performance.now() - begun) / 1_000);
    yield {
      load: load.name,
      peakMib,
      missing: countMissing(),
      seconds,
      cpuMs: (await cpuMs(running)) - startCpuMs,
      hasEnded: stop.signal.aborted,
    };
    if (stop.signal.aborted) return print((await running.signal('SIGKILL')).written.slice(-2_000));
    // The platform would have ended the process.
    if (peakMib > program.memoryMib) return;
  }
}
