/** Deploys a service with one pushed `inOrder` subscriber on the modeled services. Its handler takes no time. */
import { findSubscriber, readSettings } from '../../../shared/src/app/settings.ts';
import { type AppHandler, subscriberConsumer } from '../../../shared/src/app/subscribe.ts';
import { silent as log } from '../../../shared/src/core/log.ts';
import { bytesFor } from '../../../shared/src/core/memory-limit.ts';
import { readWake } from '../../../shared/src/order/wake.ts';
import { memoryPayloads } from '../../../shared/src/payload/memory.ts';
import { bytesInFlight } from '../../../shared/src/receive/bytes-in-flight.ts';
import { pushTo } from '../../../tests/src/backlog/receivers.ts';
import { simulatedRuntime } from '../../../tests/src/combinations/programs.ts';
import type { Instance as Clients } from '../../../tests/src/combinations/service.ts';
import { CloudRun } from '../overload/cloud-run.ts';
import { type Instance, MAX_INSTANCES, type Services, succeed, VARIABLES } from '../overload/deployment.ts';
import { REDUCED } from '../overload/scale.ts';
import { limitedAdapters } from '../overload/store-ports.ts';
import { taskQueue } from '../overload/task-queue.ts';

const MAX_BYTES_IN_FLIGHT = bytesFor(512 * 1_048_576);
/** The defaults of the Firestore adapters, which a subscriber does not change. */
const CLAIM_TIMEOUTS = { callTimeout: '5s' } as const;
const STREAM_TIMEOUTS = { callTimeout: '10s', transactionTimeout: '20s' } as const;

export async function deploySubscriber(
  { clock, publisher, store, scale = REDUCED }: Services,
  record: (data: Uint8Array) => void,
  { once }: Readonly<{ once: boolean }>,
): Promise<CloudRun<Instance>> {
  const variable = {
    version: 1,
    project: VARIABLES.GOOGLE_CLOUD_PROJECT,
    firestore: { database: '(default)', prefix: 'bench' },
    subscribers: {
      reader: { topic: 'source', deadLetterTopic: VARIABLES.DEAD_LETTER_TOPIC, inOrder: true, once },
    },
    service: { name: 'worker' },
  };
  const settings = readSettings({ PUBSUB_GUARANTEES: JSON.stringify(variable) }, {});
  const subscriber = findSubscriber(settings, 'reader');
  const handler: AppHandler = ({ data }) => record(data);
  const adapters = limitedAdapters(clock, store);
  const payloads = memoryPayloads({ clock });
  const wakeQueue = taskQueue(
    clock,
    'wake',
    (task) => service.request((instance) => instance.wake(task)),
    scale,
  );

  async function startInstance(): Promise<Instance> {
    const claims = await adapters.claims({ collection: 'claims', clock, ...CLAIM_TIMEOUTS });
    const streams = await adapters.streams({ collection: 'order', clock, ...STREAM_TIMEOUTS });
    // This subscriber uses none of the other clients.
    const clients = { clock, publisher, claims, streams, payloads } as Clients;
    const runtime = simulatedRuntime(settings, clients, log, wakeQueue);
    const consumer = subscriberConsumer(runtime, subscriber, handler, {});
    for (const sweep of consumer.sweeps) runtime.background.repeat(sweep);
    const byteBudget = bytesInFlight({ limit: MAX_BYTES_IN_FLIGHT, clock, log, capability: 'delivery' });
    const receive = pushTo(runtime, consumer, byteBudget);
    return {
      async push({ message: { messageId, data, attributes, publishTime }, deliveryAttempt }) {
        const reply = await receive({
          id: messageId,
          data: Buffer.from(data, 'base64'),
          attributes,
          publishTime: new Date(publishTime),
          subscription: subscriber.subscription,
          deliveryAttempt,
        });
        return { status: reply === 'ack' ? 204 : 500 };
      },
      sweep: () => runtime.background.sweep().then(succeed),
      async wake({ body }) {
        if (consumer.retryStream === undefined) return { status: 404 };
        return runtime.background.run(consumer.retryStream(readWake(body))).then(succeed);
      },
    };
  }
  const instances = await Promise.all(Array.from({ length: scale.instances(MAX_INSTANCES) }, startInstance));
  const service: CloudRun<Instance> = new CloudRun(clock, instances, scale);
  return service;
}
