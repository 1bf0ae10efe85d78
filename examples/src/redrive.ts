/**
 * Publishes dead letters to their source topic again, for a deployment with `desk: false`. Otherwise the
 * subscription pushes to Desk, and cannot be pulled.
 *
 * In a clone, run `npm exec -- node examples/src/redrive.ts SUBSCRIPTION TOPIC`, and stop it with Ctrl-C. Elsewhere, it
 * needs Node 22.18 and `@google-cloud/pubsub`. You need application default credentials, and the roles
 * `pubsub.subscriber` on the subscription and `pubsub.publisher` on the topic.
 *
 * Every subscriber of the topic receives the messages again, and a `delay` starts again. If the script crashes between a
 * publish and its ack, the next run publishes that message a second time.
 */
import { type Message, PubSub } from '@google-cloud/pubsub';

const DEAD_LETTER_ATTRIBUTE =
  /^(retryChain|deadLetter(Reason|Error|Consumer|Source)|CloudPubSubDeadLetter.*)$/;

const [subscription, topic] = process.argv.slice(2);
if (subscription === undefined || topic === undefined)
  throw new Error('Usage: node redrive.ts SUBSCRIPTION TOPIC');
const pubsub = new PubSub();
const target = pubsub.topic(topic, { messageOrdering: true });
const startedAt = Date.now();

async function republish(message: Message): Promise<void> {
  const { data, attributes, orderingKey, publishTime } = message;
  // A message that exceeded a limit is wrapped in the data, and would be rejected again.
  if (attributes['deadLetterEncoding'] !== undefined) return;
  // Skip new dead letters, so that a message that fails again does not loop.
  if (publishTime.getTime() > startedAt) return;
  const kept = Object.entries(attributes).filter(([name]) => !DEAD_LETTER_ATTRIBUTE.test(name));
  // With its first publish time, an old schedule cannot replace a newer one that has the same key.
  const originPublishTime =
    attributes['originPublishTime'] ??
    attributes['CloudPubSubDeadLetterSourceTopicPublishTime'] ??
    publishTime.toISOString();
  await target.publishMessage({
    data,
    attributes: { ...Object.fromEntries(kept), originPublishTime },
    ...(orderingKey && { orderingKey }),
  });
  message.ack();
  process.stdout.write(`Republished dead letter ${message.id}.\n`);
}

// A failed publish stops the process, and the dead letter stays in its subscription.
pubsub.subscription(subscription).on('message', (message: Message) => void republish(message));
