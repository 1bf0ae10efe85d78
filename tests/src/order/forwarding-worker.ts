/**
 * A process that forwards a stream in batches, as the `fifo` function does, and kills itself with SIGKILL at its second
 * batch request. Started by batch-kills.test.ts; it ends with its parent.
 */
import { flushCompileCache } from 'node:module';
import { setTimeout as pause } from 'node:timers/promises';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { systemClock } from '#shared/core/clock.ts';
import { silent } from '#shared/core/log.ts';
import { guarded } from '#shared/guarded.ts';
import { firestoreStreams } from '#shared/order/firestore/index.ts';
import { createOrderedDelivery } from '#shared/order/in-order.ts';
import { forwardList } from '#shared/publish/forward-list.ts';
import { forward } from '#shared/publish/forward.ts';
import { pubsubPublisher } from '#shared/publish/pubsub.ts';
import { receive } from '#shared/receive/pubsub.ts';
import type { PublishBatch } from './checking-topic.ts';

export type ForwardingTask = Readonly<{
  firestore: string;
  pubsub: string;
  consumer: string;
  /** Whether the process dies before its request is sent, or after it is confirmed. */
  dies: 'before' | 'after' | 'never';
}>;

const SWEEP_EVERY_MS = 100;

const { consumer, ...task } = JSON.parse(process.argv[2] ?? '') as ForwardingTask;
process.once('disconnect', () => process.exit());

const clock = systemClock();
const [host = '', port] = task.firestore.split(':');
const firestore = new Firestore({ projectId: 'demo-project', host, port: Number(port), ssl: false });
const client = new PubSub({ projectId: 'demo-project', apiEndpoint: task.pubsub });
const real = pubsubPublisher(client);
let requests = 0;
const publishBatch: PublishBatch = async (messages) => {
  requests += 1;
  if (requests === 2 && task.dies === 'before') process.kill(process.pid, 'SIGKILL');
  const ids = (await real.publishBatch?.(messages)) ?? [];
  if (requests === 2 && task.dies === 'after') process.kill(process.pid, 'SIGKILL');
  return ids;
};
const lists = { handler: forwardList(forward('target'), publishBatch) };
const streams = createOrderedDelivery(firestoreStreams(firestore), { lease: '2s' }, { lists });
const handler = guarded(forward('target'), {
  publisher: real,
  deadLetterTopic: 'dead-letters',
  inOrder: streams.middleware,
});
const sweep = streams.sweep(handler.inner);

// Writes the compile cache for later processes: a killed process would not write it.
flushCompileCache();
receive(client.subscription('in-sub'), handler, { consumer, concurrency: 20, log: silent });
for (;;) {
  await pause(SWEEP_EVERY_MS);
  const { signal } = new AbortController();
  const context = { consumer, now: clock.now, deadline: clock.monotonic() + 10_000, signal, log: silent };
  await sweep(context).catch(() => undefined);
}
