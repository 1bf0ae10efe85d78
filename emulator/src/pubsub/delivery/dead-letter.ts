/**
 * Forwards messages that have used up their delivery attempts to a dead-letter topic:
 * https://cloud.google.com/pubsub/docs/handling-failures
 */
import type { Entry } from './backlog.ts';
import { resourceIdOf, projectOf } from '../names.ts';
import type { PubsubMessage, Subscription } from '../wire.ts';

const SOURCE_ATTRIBUTE_PREFIX = 'CloudPubSubDeadLetterSource';

/**
 * Returns a function that publishes a message to the dead-letter topic. That function returns false if the topic does
 * not exist or the message is an injected duplicate.
 */
export function forwardToDeadLetterTopic(
  config: () => Subscription,
  topics: Readonly<{ has(name: string): boolean }>,
  publish: (topic: string, messages: readonly PubsubMessage[]) => Readonly<{ deliver(): void }>,
  log: (line: string) => void,
): (entry: Entry) => boolean {
  return (entry) => {
    if (entry.isCopy) return false;
    const { name, deadLetterPolicy } = config();
    const targetTopic = deadLetterPolicy?.deadLetterTopic ?? '';
    if (!topics.has(targetTopic)) {
      log(`dead-letter topic ${targetTopic} does not exist: ${name} keeps the message`);
      return false;
    }
    publish(targetTopic, [toDeadLetterMessage(entry, name)]).deliver();
    return true;
  };
}

/**
 * Adds the attributes that identify the message's source. Size limits are not checked again, because forwarding must
 * always succeed.
 */
function toDeadLetterMessage(
  { message, countedFailures, publishTimeMs }: Entry,
  subscription: string,
): PubsubMessage {
  return {
    ...message,
    attributes: {
      ...message.attributes,
      [`${SOURCE_ATTRIBUTE_PREFIX}DeliveryCount`]: String(countedFailures),
      [`${SOURCE_ATTRIBUTE_PREFIX}Subscription`]: resourceIdOf(subscription),
      [`${SOURCE_ATTRIBUTE_PREFIX}SubscriptionProject`]: projectOf(subscription),
      // The service writes an explicit offset instead of Z: 2022-08-12T15:56:29.732+00:00.
      [`${SOURCE_ATTRIBUTE_PREFIX}TopicPublishTime`]: new Date(publishTimeMs)
        .toISOString()
        .replace('Z', '+00:00'),
    },
  };
}
