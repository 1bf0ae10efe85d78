/**
 * A process that commits orders with their messages and publishes them right after the commit. It also relays other
 * processes' rows, and runs until it is killed. The kills.test.ts files here and in order/ start it, and it exits with
 * its parent.
 */
import { randomUUID } from 'node:crypto';
import { flushCompileCache } from 'node:module';
import { setTimeout as pause } from 'node:timers/promises';
import { PubSub } from '@google-cloud/pubsub';
import { silent } from '#shared/core/log.ts';
import { pubsubPublisher } from '#shared/publish/pubsub.ts';
import { relay } from '#shared/outbox/relay.ts';
import { ordersOf, type StoreOfTask } from './stores.ts';

export type PublishingTask = Readonly<{
  name: string;
  store: StoreOfTask;
  pubsub: string;
  keys: number;
  /** The maximum delay between orders, which leaves CPU time for consumers. There is no delay by default. */
  pauseMs?: number;
}>;

const task = JSON.parse(process.argv[2] ?? '') as PublishingTask;
process.once('disconnect', () => process.exit());

const pubsub = new PubSub({ projectId: 'demo-project', apiEndpoint: task.pubsub });
const orders = await ordersOf(task.store);
const relayed = relay(orders.store, pubsubPublisher(pubsub, { publishTimeout: '2s' }), {
  log: silent,
  lease: '3s',
  publishTimeout: '2s',
  interval: '1s',
});
const commit = orders.committing(relayed);
void relayed.run(new AbortController().signal);
// Writes the compile cache for later processes: a killed process would not write it.
flushCompileCache();

let hasBegun = false;
for (let count = 0; ; count += 1) {
  const order = `${task.name}-${count}-${randomUUID()}`;
  const sequenceKey = `key-${Math.floor(Math.random() * task.keys)}`;
  try {
    const message = { topic: 'orders', data: Buffer.from(order), attributes: {}, orderingKey: sequenceKey };
    const afterCommit = await commit(order, message, sequenceKey);
    if (!hasBegun) process.send?.('begun');
    hasBegun = true;
    await afterCommit();
  } catch {
    // The commit or publish failed because of contention or a server that is going down. The loop continues with a new
    // order.
  }
  if (task.pauseMs !== undefined) await pause(Math.random() * task.pauseMs);
}
