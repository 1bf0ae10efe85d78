/**
 * Replaces a subscription as `deploy` does when a filter changes. Google's own procedure deletes the old subscription
 * last, but a replacement with the same ID must delete it first. Google does not document that the snapshot survives.
 */
import type { Clients } from '../clients.ts';
import { MINUTE_MS, poll } from '../poll.ts';

/** The ID of the topic, the snapshot and both subscriptions. */
const ID = 'replaced';

export async function replaceThroughSnapshot({ pubsub }: Clients): Promise<void> {
  const [topic] = await pubsub.createTopic(ID);
  const publish = async (): Promise<string> =>
    topic.publishMessage({ data: Buffer.from('x'), attributes: { before: '1', after: '1' } });
  const [source] = await topic.createSubscription(ID, { filter: 'attributes:before' });
  const missingIds = new Set([await publish()]);
  const [snapshot] = await retry('a snapshot', async () => source.createSnapshot(ID));
  try {
    await source.delete();
    // The topic has no subscription now, so only the snapshot can keep this message.
    missingIds.add(await publish());
    await retry('the replacement', async () => topic.createSubscription(ID, { filter: 'attributes:after' }));
    await retry('a seek', async () => pubsub.subscription(ID).seek(snapshot.name));
  } finally {
    // `deploy` also deletes its snapshot before a program has received the messages.
    await snapshot.delete();
  }
  const replacement = pubsub.subscription(ID).on('message', (message) => {
    missingIds.delete(message.id);
    message.ack();
  });
  try {
    const awaited = (): string => `the messages ${[...missingIds].join(', ')}.`;
    await poll(awaited, () => missingIds.size === 0, { limitMs: 10 * MINUTE_MS });
  } finally {
    await replacement.close();
  }
}

/** Retries a call, because a subscription's creation or deletion takes time to propagate. */
async function retry<T>(awaited: string, call: () => Promise<T>): Promise<T> {
  let lastError = '';
  return poll(
    () => `${awaited}: ${lastError}`,
    async () => call().catch((error: Error) => void (lastError = error.message)),
  );
}
