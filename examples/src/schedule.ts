/* oxlint-disable no-console -- an example shows what it does */
/**
 * Schedule example: moves one reminder and cancels another by their keys, before they are delivered.
 *
 * The publisher requests this with attributes. In other languages, set `scheduleKey` with `delay`, `deliverAt` or
 * `cancel`. Run it while `npm start` is running, with the environment variable that it prints:
 *
 *   PUBSUB_EMULATOR_HOST=… npm exec -- node --conditions=source examples/src/schedule.ts
 */
import { randomUUID } from 'node:crypto';
import { PubSub } from '@google-cloud/pubsub';
import { ack, type Handler, outgoing } from 'pubsub-guarantees';
import { pubsubPublisher } from 'pubsub-guarantees/publish/pubsub';
import { receive } from 'pubsub-guarantees/receive/pubsub';
import { localProject } from './local-stack.ts';

const projectId = await localProject('PUBSUB_EMULATOR_HOST');
const pubsub = new PubSub({ projectId });
const run = randomUUID();
const [subscription] = await pubsub.topic('delay-out').createSubscription(`example-schedule-${run}`);

// The topic may be shared, so the subscriber ignores messages from other runs.
const arrived: string[] = [];
const finished = Promise.withResolvers<void>();
const remind: Handler = async (message) => {
  if (message.attributes['run'] !== run) return ack();
  arrived.push(message.data.toString());
  if (['dinner at nine', 'the end'].every((text) => arrived.includes(text))) finished.resolve();
  return ack();
};
const receiver = receive(subscription, remind, { consumer: 'example-schedules' });

// For each key, the message that was published last wins, regardless of arrival order.
const publisher = pubsubPublisher(pubsub);
const send = (parts: Parameters<typeof outgoing>[1]) =>
  publisher.publish(outgoing('delay-in', { ...parts, attributes: { run } }));
const [dinner, train] = [`dinner/${run}`, `train/${run}`];
await send({ data: 'dinner at eight', scheduleKey: dinner, delay: '6s' });
await send({ data: 'train leaves', scheduleKey: train, delay: '6s' });
await send({ data: 'dinner at nine', scheduleKey: dinner, delay: '7s' });
await send({ scheduleKey: train, cancel: true });
await send({ data: 'the end', delay: '9s' });

await finished.promise;
console.log(`arrived: ${arrived.join(', ')}`);

await receiver.close();
await publisher.close();
await subscription.delete();
await pubsub.close();
