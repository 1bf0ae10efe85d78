import type { CreateSubscriptionOptions } from '@google-cloud/pubsub';

/** For `topic.createSubscription(name, options)`. `deadLetterTopic` is `projects/…/topics/…`. */
export const withRetries = (deadLetterTopic: string): CreateSubscriptionOptions => ({
  ackDeadlineSeconds: 90,
  retryPolicy: { minimumBackoff: { seconds: 10 }, maximumBackoff: { seconds: 600 } },
  deadLetterPolicy: { deadLetterTopic, maxDeliveryAttempts: 100 },
});
