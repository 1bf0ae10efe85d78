/**
 * Reads a topic's retained messages through a temporary subscription, so other subscriptions are not affected. The
 * subscription is deleted at the end. After a crash, it expires in one day.
 */
import type { PubSub, v1 } from '@google-cloud/pubsub';
import { type Clock, sleep } from '../core/clock.ts';
import { PermanentError, textOf, TransientError } from '../core/errors.ts';
import type { Message } from '../core/message.ts';
import { type Desk, notPossibleError } from './core/desk.ts';

/** The shortest expiry, which may not be below the retention: https://cloud.google.com/pubsub/docs/subscription-properties */
const ONE_DAY = { seconds: 86_400 };
const CALL_OPTIONS = { timeout: 30_000 };
const EMPTY_PULL_DELAY_MS = 250;

/**
 * Pub/Sub delivers in any order and never signals the end of a period. The reader stops after `idleTimeoutMs` without a
 * message from the period. It waits twice as long for the first message, because the seek also takes time.
 */
export function pubsubRetained(pubsub: PubSub, clock: Clock, idleTimeoutMs: number): Desk['retained'] {
  return async function* ({ sourceTopic: topic, source }, id, { fromMs, toMs }) {
    const subscription = `projects/${pubsub.projectId}/subscriptions/${id}`;
    let cleanupClient: v1.SubscriberClient | undefined;
    try {
      const client = (await pubsub.getClientAsync_({
        client: 'SubscriberClient',
      })) as unknown as v1.SubscriberClient;
      const [[{ messageRetentionDuration }], [{ filter }]] = await Promise.all([
        pubsub.topic(topic).getMetadata(CALL_OPTIONS),
        client.getSubscription({ subscription: source }, CALL_OPTIONS),
      ]);
      const retentionSeconds = Number(messageRetentionDuration?.seconds ?? 0);
      const neededSeconds = Math.ceil((clock.now() - fromMs) / 1_000);
      if (retentionSeconds < neededSeconds) {
        const advice = `This replay needs a message_retention_duration of ${neededSeconds} s, set before the messages were published.`;
        throw notPossibleError(`The topic ${topic} retains messages for ${retentionSeconds} s. ${advice}`);
      }
      const expirySettings = { expirationPolicy: { ttl: ONE_DAY }, messageRetentionDuration: ONE_DAY };
      cleanupClient = client;
      await client.createSubscription(
        { name: subscription, topic, filter: filter ?? '', ackDeadlineSeconds: 10, ...expirySettings },
        CALL_OPTIONS,
      );
      await client.seek({ subscription, time: { seconds: Math.floor(fromMs / 1_000) - 1 } }, CALL_OPTIONS);
      for (
        let lastMatchAt = clock.monotonic() + idleTimeoutMs;
        clock.monotonic() - lastMatchAt < idleTimeoutMs;
      ) {
        const pulledMessages = await pullMessages(client, subscription);
        const messagesInPeriod = pulledMessages.filter(
          ({ publishTime }) => publishTime.getTime() >= fromMs && publishTime.getTime() < toMs,
        );
        if (messagesInPeriod.length > 0) yield messagesInPeriod;
        if (pulledMessages.some(({ publishTime }) => publishTime.getTime() < toMs))
          lastMatchAt = clock.monotonic();
        if (pulledMessages.length === 0) await sleep(clock, EMPTY_PULL_DELAY_MS);
      }
    } catch (error) {
      if (error instanceof PermanentError) throw error;
      throw new TransientError(
        'PUBSUB_UNAVAILABLE',
        `Could not read the retained messages of ${topic}: ${textOf(error)}`,
        { cause: error },
      );
    } finally {
      await cleanupClient?.deleteSubscription({ subscription }, CALL_OPTIONS).catch(() => undefined);
    }
  };
}

/** Acknowledges immediately, because a failed dry run starts over with a new subscription. */
async function pullMessages(client: v1.SubscriberClient, subscription: string): Promise<readonly Message[]> {
  // A pull that waits could be cancelled by its deadline while it holds messages.
  const [{ receivedMessages }] = await client.pull(
    { subscription, maxMessages: 1_000, returnImmediately: true },
    CALL_OPTIONS,
  );
  if (!receivedMessages?.length) return [];
  await client.acknowledge(
    { subscription, ackIds: receivedMessages.map(({ ackId }) => ackId ?? '') },
    CALL_OPTIONS,
  );
  return receivedMessages.map(({ message }) => ({
    id: message?.messageId ?? '',
    data: Buffer.from(message?.data ?? ''),
    attributes: message?.attributes ?? {},
    ...(message?.orderingKey && { orderingKey: message.orderingKey }),
    publishTime: new Date(
      Number(message?.publishTime?.seconds) * 1_000 + Math.ceil((message?.publishTime?.nanos ?? 0) / 1e6),
    ),
  }));
}
