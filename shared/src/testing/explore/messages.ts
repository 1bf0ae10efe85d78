/** Converts the messages that a test provides into the input of a run. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { optionError, textOf } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import { encodeJson } from '../../input/json.ts';
import { type MessageParts, outgoing } from '../../publish/compose-message.ts';

/**
 * An input message, in one of three forms. You can pass the fields that `outgoing` takes, in which case data other than
 * a string or bytes is sent as JSON. You can pass the result of `outgoing` or a saga's `start`, whose `topic` is
 * ignored. You can also pass a message from `recorded`, which is delivered unchanged.
 */
export type GivenMessage =
  | (Omit<MessageParts, 'data'> & Readonly<{ data?: unknown; topic?: string }>)
  | Message;

/** The topic and subscription of the incoming messages. */
export const TOPIC = 'projects/explore/topics/in';
export const SOURCE = 'projects/explore/subscriptions/in';

/** Publishes the messages one millisecond apart, starting at `startMs`. Throws the same errors as `outgoing`. */
export function messagesOf(inputs: readonly GivenMessage[], startMs: number): readonly Message[] {
  return inputs.map((input, index) => {
    if ('publishTime' in input) return { ...input, subscription: SOURCE };
    const { data, topic: _ignored, ...parts } = input;
    const body = bodyOf(`messages[${index}].data`, data);
    const clock = { now: () => startMs };
    const { topic: _topic, ...message } = outgoing(TOPIC, { ...parts, data: body }, { clock });
    return {
      ...message,
      data: Buffer.from(message.data),
      id: `message-${index + 1}`,
      publishTime: new Date(startMs + index),
      subscription: SOURCE,
    };
  });
}

function bodyOf(path: string, data: unknown): MessageParts['data'] {
  if (data === undefined || typeof data === 'string' || data instanceof Uint8Array) return data;
  try {
    return encodeJson(data, path);
  } catch (error) {
    throw optionError(path, data, `a string, bytes or a JSON-serializable value (${textOf(error)})`);
  }
}

/**
 * Returns, for each message, the index of the first message that it duplicates, or else its own index. Work done for a
 * duplicate counts toward the original.
 */
export function originalIndicesOf(messages: readonly Message[]): readonly number[] {
  const identities = messages.map(({ id, attributes, orderingKey }) => {
    const { [ATTRIBUTE.dedupId]: dedupId, [ATTRIBUTE.sequence]: sequence } = attributes;
    if (sequence === undefined) return dedupId ?? id;
    return `${sequence} of ${attributes[ATTRIBUTE.sequenceKey] ?? orderingKey}`;
  });
  return messages.map(({ data }, index) =>
    messages.findIndex(
      (other, otherIndex) => identities[otherIndex] === identities[index] && other.data.equals(data),
    ),
  );
}
