/** A test's direct access to the project's topics. */
import type { DevStack } from '../commands/dev/stack.ts';
import { subscriptionName } from '../stack/toolkit/topology.ts';

export type DeadLetter = Readonly<{
  /** The data, decoded as UTF-8. */
  text: string;
  /** The message's attributes, with `deadLetterReason` and the other details of the failure. */
  attributes: Readonly<Record<string, string>>;
}>;

const PUBLISH_TIMEOUT_MS = 60_000;

export async function publishUnchecked(
  { addresses, topology }: DevStack,
  topic: string,
  body: unknown,
  attributes: Readonly<Record<string, string>> = {},
): Promise<void> {
  const topics = topology.topics.map(({ name }) => name);
  if (!topics.includes(topic))
    throw new Error(`The project has no topic ${JSON.stringify(topic)}. Its topics: ${topics.join(', ')}.`);
  const data = Buffer.from(body instanceof Uint8Array ? body : (JSON.stringify(body) ?? ''));
  const path = `projects/${topology.project}/topics/${encodeURIComponent(topic)}`;
  const response = await fetch(`${addresses.control}/v1/${path}:publish`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ messages: [{ data: data.toString('base64'), attributes }] }),
    signal: AbortSignal.timeout(PUBLISH_TIMEOUT_MS),
  });
  const { error } = (await response.json()) as Readonly<{ error?: Readonly<{ message: string }> }>;
  if (!response.ok) throw new Error(`Could not publish to "${topic}": ${error?.message}`);
}

export function listDeadLetters({ topology, looks }: DevStack, consumer: string): readonly DeadLetter[] {
  const owners = new Map<string, Readonly<{ deadLetterTopic: string }>>([
    ...Object.entries(topology.subscribers),
    ...topology.functions.map((each) => [each.name, each] as const),
    ...(topology.republisher ? [['republisher', topology.republisher] as const] : []),
  ]);
  const owner = owners.get(consumer);
  if (owner === undefined) {
    throw new Error(
      `The project has no subscriber or function ${JSON.stringify(consumer)}. Expected: ${[...owners.keys()].join(', ')}.`,
    );
  }
  // Each dead-letter topic has a subscription with the same name.
  const subscription = subscriptionName(topology.project, owner.deadLetterTopic);
  return (looks.pubsub?.waiting(subscription, Infinity) ?? []).map(({ message }) => ({
    text: Buffer.from(message.data).toString(),
    attributes: { ...message.attributes },
  }));
}
