/* oxlint-disable no-console -- an example shows what it does */
/**
 * Ordering example: three publishers take sequence numbers from one stream and publish them in random order. The
 * subscriber's handler receives 1, 2, 3 and so on.
 *
 * It needs neither ordering keys nor a function, because the resequencer is a middleware around the handler. Run it
 * while `npm start` is running, with the two environment variables that it prints:
 *
 *   PUBSUB_EMULATOR_HOST=… FIRESTORE_EMULATOR_HOST=… npm exec -- node --conditions=source examples/src/in-order.ts
 */
import { randomUUID } from 'node:crypto';
import { Firestore } from '@google-cloud/firestore';
import { PubSub } from '@google-cloud/pubsub';
import { compose, consoleLog, outgoing, sleep, systemClock } from 'pubsub-guarantees';
import { orderedDelivery } from 'pubsub-guarantees/order';
import { sequencer } from 'pubsub-guarantees/sequence';
import { firestoreCounters, firestoreStreams } from 'pubsub-guarantees/order/firestore';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { receive } from 'pubsub-guarantees/receive/pubsub';
import { ship } from './handlers.ts';
import { localProject } from './local-stack.ts';

const STEPS = 12;

const projectId = await localProject('PUBSUB_EMULATOR_HOST', 'FIRESTORE_EMULATOR_HOST');
const clock = systemClock();
const pubsub = new PubSub({ projectId });
const firestore = new Firestore({ projectId });
const run = randomUUID();
const [topic] = await pubsub.createTopic(`example-in-order-${run}`);
const [subscription] = await topic.createSubscription(`example-in-order-${run}`);

// The subscriber wraps its handler in the ordering middleware.
const seen: string[] = [];
const finished = Promise.withResolvers<void>();
const handler = ship({
  async record(number, what) {
    seen.push(number);
    console.log(`${number}: ${what}`);
    if (seen.length === STEPS) finished.resolve();
  },
});
const streams = orderedDelivery(firestoreStreams(firestore));
const consumer = 'example-shipping';
const receiver = receive(subscription, compose(handler, [streams.middleware]), { consumer });

// The sweep uses the same handler. It retries failed messages, takes over from crashed processes and checks old gaps.
// Running it once a minute is enough.
const sweep = streams.sweep(handler);
const stopping = new AbortController();
async function sweeps({ signal }: AbortController): Promise<void> {
  while (!signal.aborted) {
    const deadline = clock.monotonic() + 60_000;
    const context = { consumer, now: () => clock.now(), deadline, signal, log: consoleLog() };
    await sweep(context).catch((error: Error) => console.error(error.message));
    await sleep(clock, 1_000, signal);
  }
}
const swept = sweeps(stopping);

// Each of the three publishers takes the stream's next number, and publishes after a random delay.
const publisher = pubsubPublisher(pubsub);
const numbers = sequencer(firestoreCounters(firestore));
const published: string[] = [];
const publishers = ['anna', 'ben', 'cleo'].map(async (person) => {
  for (let step = 0; step < STEPS / 3; step += 1) {
    const message = await numbers.number(`order-${run}`, outgoing(topic.name, { data: `step by ${person}` }));
    await sleep(clock, Math.random() * 300);
    await publisher.publish(message);
    published.push(message.attributes['sequence'] ?? '?');
  }
});
await Promise.all(publishers);

await finished.promise;
console.log(`published as ${published.join(', ')}; handled as ${seen.join(', ')}`);

stopping.abort();
await swept;
await receiver.close();
await streams.stop();
await publisher.close();
await subscription.delete();
await topic.delete();
await pubsub.close();
await firestore.terminate();
