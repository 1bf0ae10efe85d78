/** As far as they are known; `subscriptionWindows` of the package's `receive/pubsub` reads them. */
export type SubscriptionWindows = Readonly<{
  /** In milliseconds, as all of these. Absent: not known, as all of these unless they say something else. */
  ackDeadlineMs?: number;
  /** How long the subscription keeps a message. Absent: 7 days, the default of Pub/Sub. */
  messageRetentionMs?: number;
  /**
   * Of the topic: a seek of the subscription brings back what is that old, acknowledged or not. At most 31 days.
   * Absent: none.
   */
  topicRetentionMs?: number;
  /** Whether there is a snapshot of the topic. A seek to one brings back messages of up to 7 days. Absent: none. */
  hasSnapshots?: boolean;
  /** From 5 to 100 (https://cloud.google.com/pubsub/docs/dead-letter-topics). Absent: no dead-letter policy. */
  maxDeliveryAttempts?: number;
  /** At most 600 s, as `maximumBackoffMs`. Absent: without a retry policy, what is refused comes again at once. */
  minimumBackoffMs?: number;
  /** Absent: 600 s, the default of a retry policy. */
  maximumBackoffMs?: number;
}>;
