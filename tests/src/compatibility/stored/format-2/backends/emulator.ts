/** Records a saved state of the local stack, with a backlog, a snapshot, a document and a task. */
import { v1 } from '@google-cloud/pubsub';
import { credentials } from '@grpc/grpc-js';
import { cloudTasksClient, cloudTasksQueue } from 'pubsub-guarantees/tasks/cloud-tasks';
import { freePort, seedFrom, type Stack, startStack } from 'pubsub-guarantees-emulator';
import { type Release, writeRecording } from '../recordings.ts';
import { PROJECT, SOURCE, topic } from '../scenario.ts';

export const SNAPSHOT = `projects/${PROJECT}/snapshots/start`;

export function pubsubOptions({ addresses }: Stack) {
  process.env['METADATA_SERVER_DETECTION'] ??= 'none';
  const [servicePath = '', port] = addresses.pubsub.split(':');
  return { projectId: PROJECT, servicePath, port: Number(port), sslCreds: credentials.createInsecure() };
}

export async function recordEmulator(release: Release): Promise<void> {
  const seed = seedFrom({
    project: PROJECT,
    topics: { orders: { subscriptions: { shop: {} } } },
    queues: { delays: {} },
    firestore: { documents: { 'orders/1': { total: 5, lines: ['tea'] } } },
  });
  // The task is not due while this stack runs, so nothing calls this address.
  const stack = await startStack({
    project: PROJECT,
    seed,
    appEngine: `http://127.0.0.1:${await freePort()}`,
  });
  const publisher = new v1.PublisherClient(pubsubOptions(stack));
  const subscriber = new v1.SubscriberClient(pubsubOptions(stack));
  const tasks = cloudTasksClient({ projectId: PROJECT, emulatorHost: stack.addresses.tasks });
  try {
    stack.clock.freeze();
    await subscriber.createSnapshot({ name: SNAPSHOT, subscription: SOURCE });
    const messages = ['acknowledged', 'leased', 'waiting'].map((text) => ({ data: Buffer.from(text) }));
    await publisher.publish({ topic: topic('orders'), messages });
    const [{ receivedMessages }] = await subscriber.pull({ subscription: SOURCE, maxMessages: 2 });
    await subscriber.acknowledge({ subscription: SOURCE, ackIds: [receivedMessages?.[0]?.ackId ?? ''] });
    const queue = `projects/${PROJECT}/locations/us-central1/queues/delays`;
    await cloudTasksQueue(tasks, { queue, target: { appEngine: {} } }).create({
      name: 'reminder',
      scheduleTimeMs: stack.clock.now() + 3_600_000,
      body: Buffer.from('reminder'),
    });
    writeRecording(release, 'emulator/stack.json', [...stack.saveAsText()].join(''));
  } finally {
    await Promise.all([publisher.close(), subscriber.close(), tasks.close()]);
    await stack.close();
  }
}
