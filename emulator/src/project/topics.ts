/** A test's direct access to the project's topics. */
import type { DevStack } from '../commands/dev/stack.ts';
import { NO_EXPIRATION_POLICY } from '../stack/toolkit/provision.ts';
import { subscriptionName } from '../stack/toolkit/topology.ts';

export type DeadLetter = Readonly<{
  /** The data, decoded as UTF-8. */
  text: string;
  /** The message's attributes, with `deadLetterReason` and the other details of the failure. */
  attributes: Readonly<Record<string, string>>;
}>;

const REQUEST_TIMEOUT_MS = 60_000;
const MAX_RETENTION = `${31 * 86_400}s`;

/** Calls Pub/Sub's REST API on the stack. Rejects with the message of its error. */
export async function callPubsub(stack: DevStack, method: string, path: string, body: object): Promise<void> {
  const response = await fetch(`${stack.addresses.control}/v1/${path}`, {
    method,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  });
  const { error } = (await response.json()) as Readonly<{ error?: Readonly<{ message: string }> }>;
  if (!response.ok) throw new Error(error?.message);
}

export async function publishUnchecked(
  stack: DevStack,
  topic: string,
  body: unknown,
  attributes: Readonly<Record<string, string>> = {},
): Promise<void> {
  const topics = stack.topology.topics.map(({ name }) => name);
  if (!topics.includes(topic))
    throw new Error(`The project has no topic ${JSON.stringify(topic)}. Its topics: ${topics.join(', ')}.`);
  const data = Buffer.from(body instanceof Uint8Array ? body : (JSON.stringify(body) ?? ''));
  const path = `projects/${stack.topology.project}/topics/${encodeURIComponent(topic)}:publish`;
  const messages = [{ data: data.toString('base64'), attributes }];
  await callPubsub(stack, 'POST', path, { messages }).catch((cause: Error) => {
    throw new Error(`Could not publish to "${topic}": ${cause.message}`, { cause });
  });
}

const deadLetterOwnersOf = ({ topology }: DevStack) =>
  new Map<string, Readonly<{ deadLetterTopic: string }>>([
    ...Object.entries(topology.subscribers),
    ...topology.functions.map((each) => [each.name, each] as const),
    ...(topology.republisher ? [['republisher', topology.republisher] as const] : []),
  ]);

const recordingSubscriptionOf = ({ topology, config }: DevStack, deadLetterTopic: string): string =>
  subscriptionName(topology.project, config.desk === false ? deadLetterTopic : `${deadLetterTopic}-recorded`);

/** If Desk empties the dead-letter subscriptions, `listDeadLetters` reads a second subscription of each topic. */
export async function recordDeadLetters(stack: DevStack): Promise<void> {
  if (stack.config.desk === false) return;
  for (const { deadLetterTopic } of deadLetterOwnersOf(stack).values()) {
    await callPubsub(stack, 'PUT', recordingSubscriptionOf(stack, deadLetterTopic), {
      topic: `projects/${stack.topology.project}/topics/${deadLetterTopic}`,
      messageRetentionDuration: MAX_RETENTION,
      ...NO_EXPIRATION_POLICY,
    });
  }
}

export function listDeadLetters(stack: DevStack, consumer: string): readonly DeadLetter[] {
  const owners = deadLetterOwnersOf(stack);
  const owner = owners.get(consumer);
  if (owner === undefined) {
    throw new Error(
      `The project has no subscriber or function ${JSON.stringify(consumer)}. Expected: ${[...owners.keys()].join(', ')}.`,
    );
  }
  const subscription = recordingSubscriptionOf(stack, owner.deadLetterTopic);
  return (stack.looks.pubsub?.waiting(subscription, Infinity) ?? []).map(({ message }) => ({
    text: Buffer.from(message.data).toString(),
    attributes: { ...message.attributes },
  }));
}
