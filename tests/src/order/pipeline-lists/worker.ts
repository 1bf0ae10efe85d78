/**
 * A process that runs the handler of the `pipeline` function, and kills itself with SIGKILL during its first list.
 * Started by kills.test.ts; it ends with its parent.
 */
import { flushCompileCache } from 'node:module';
import { setTimeout as pause } from 'node:timers/promises';
import { PubSub } from '@google-cloud/pubsub';
import { systemClock } from '#shared/core/clock.ts';
import type { Handler } from '#shared/core/handler.ts';
import { silent as log } from '#shared/core/log.ts';
import { firestoreStreams } from '#shared/order/firestore/index.ts';
import { pubsubPublisher } from '#shared/publish/pubsub.ts';
import { receive } from '#shared/receive/pubsub.ts';
import { memoryLedger } from '#shared/schedules/memory.ts';
import { memoryTasks } from '#shared/tasks/memory.ts';
import { readConfig } from '../../../../functions/src/config/index.ts';
import { createPipeline } from '../../../../functions/src/pipelines.ts';
import { firestoreAt, type StoreAddress, storeAt } from '../../dedup/worker-store.ts';
import { ENVIRONMENT } from './traffic.ts';

export type KillPoint = 'claims' | 'publish' | 'record';

export type PipelineTask = Readonly<{
  firestore: string;
  pubsub: string;
  claims: StoreAddress;
  /** The process dies when this step of a list is confirmed. */
  diesAfter: KillPoint | undefined;
}>;

const SWEEP_INTERVAL_MS = 500;
/** The shortest lease that the function accepts. */
const LEASE = '10s';

const task = JSON.parse(process.argv[2] ?? '') as PipelineTask;
process.once('disconnect', () => process.exit());

const dieAfter =
  <Item, Result>(point: KillPoint, call: (list: readonly Item[]) => Promise<Result>) =>
  async (list: readonly Item[]): Promise<Result> => {
    const result = await call(list);
    if (point === task.diesAfter && list.length > 1) process.kill(process.pid, 'SIGKILL');
    return result;
  };

const clock = systemClock();
const client = new PubSub({ projectId: 'demo-project', apiEndpoint: task.pubsub });
const { publish, publishBatch } = pubsubPublisher(client);
const claims = await storeAt(task.claims, '5s');
const { lists } = claims;
if (lists === undefined || publishBatch === undefined) throw new Error('An adapter does not support lists.');
const config = readConfig({ ...ENVIRONMENT, ORDER_LEASE: LEASE, DEDUP_LEASE: LEASE }, 'pipeline');
const { consumer } = config;
const { handler, sweeps } = await createPipeline(config, {
  clock,
  log,
  publisher: { publish, publishBatch: dieAfter('publish', publishBatch) },
  claims: {
    ...claims,
    lists: { claim: dieAfter('claims', lists.claim), complete: dieAfter('record', lists.complete) },
  },
  streams: firestoreStreams(await firestoreAt(task.firestore)),
  // No message is delayed.
  tasks: memoryTasks({ clock }),
  ledger: memoryLedger({ clock }),
  payloads: undefined,
  subscriptionWindows: async () => undefined,
});
const reportAcks: Handler = async (message, context) => {
  const outcome = await handler(message, context);
  if (outcome.kind === 'ack') process.send?.(message.id);
  return outcome;
};

// Writes the compile cache for later processes: a killed process would not write it.
flushCompileCache();
receive(client.subscription('in-sub'), reportAcks, { consumer, concurrency: 50, log });
for (;;) {
  await pause(SWEEP_INTERVAL_MS);
  const { signal } = new AbortController();
  const context = { consumer, now: clock.now, deadline: clock.monotonic() + 60_000, signal, log };
  await sweeps.order?.(context).catch(() => undefined);
}
