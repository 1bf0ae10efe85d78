/** Sends ordered messages through the deployed `fifo` function. */
import type { Message } from '@google-cloud/pubsub';
import type { Clients } from '../clients.ts';
import { DECLARED } from '../deployment.ts';
import { MINUTE_MS, poll } from '../poll.ts';

/** Publishes the numbers 1 to `count`. Resolves to the seconds from the first publish to the last forwarded message. */
export async function sendStream(
  { pubsub }: Pick<Clients, 'pubsub'>,
  sequenceKey: string,
  count: number,
  subscriptionName: string = DECLARED.subscription,
): Promise<number> {
  const arrived = new Map<string | undefined, Message>();
  const subscription = pubsub.subscription(subscriptionName).on('message', (message) => {
    if (message.attributes['sequenceKey'] === sequenceKey)
      arrived.set(message.attributes['sequence'], message);
    message.ack();
  });
  const topic = pubsub.topic('fifo-in');
  try {
    await Promise.all(
      Array.from({ length: count }, async (_, index) =>
        topic.publishMessage({ attributes: { sequenceKey, sequence: String(index + 1) } }),
      ),
    );
    await poll(
      () => `${count} messages, of which ${arrived.size} arrived.`,
      () => arrived.size === count,
      { limitMs: 15 * MINUTE_MS },
    );
  } finally {
    await subscription.close();
  }
  const messages = [...arrived.values()];
  const first = Math.min(
    ...messages.map(({ attributes }) => Date.parse(attributes['originPublishTime'] ?? '')),
  );
  return (Math.max(...messages.map(({ publishTime }) => publishTime.getTime())) - first) / 1_000;
}
