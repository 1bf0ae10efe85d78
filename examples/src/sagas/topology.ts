/**
 * The topics and subscriptions of the food order's participants, and the topic of the orchestrator (the `saga` function
 * of `npm start`). Existing resources are left unchanged.
 */
import type { PubSub } from '@google-cloud/pubsub';

export const PARTICIPANTS = ['payments', 'couriers', 'kitchen', 'notices'] as const;
export type ParticipantName = (typeof PARTICIPANTS)[number];

/** The consumer name of the `saga` function on the local stack. */
export const ORCHESTRATOR = 'saga';
/** Returns the full resource name, because the function uses that form in `replyTo`. */
export const sagaTopic = (projectId: string): string => `projects/${projectId}/topics/saga`;
const topicOf = (name: ParticipantName): string => `food-${name}`;
export const subscriptionOf = (name: ParticipantName): string => `food-${name}-sub`;

const ALREADY_EXISTS = 6;

/** Creates the subscriptions in advance, so that a command sent before its participant starts is not lost. */
export async function createTopics(pubsub: PubSub): Promise<void> {
  await Promise.all(
    PARTICIPANTS.map(async (name) => {
      const topic = pubsub.topic(topicOf(name));
      await unlessThere(() => topic.create());
      await unlessThere(() => topic.createSubscription(subscriptionOf(name)));
    }),
  );
}

export async function unlessThere(create: () => Promise<unknown>): Promise<void> {
  try {
    await create();
  } catch (error) {
    if ((error as Readonly<{ code?: unknown }>).code !== ALREADY_EXISTS) throw error;
  }
}
