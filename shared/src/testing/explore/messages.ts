/**
 * The messages that come into a run: written out in the test, or recorded.
 */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { refused, textOf } from '../../core/errors.ts';
import { encodeJson } from '../../input/json.ts';
import type { Message } from '../../core/message.ts';
import { type MessageParts, outgoing } from '../../publish/compose-message.ts';

/**
 * The parts of `outgoing`, where data that is neither text nor bytes is sent as JSON; what `outgoing` or a saga's `start`
 * returns, whose `topic` is ignored; or a whole message as `recorded` returns it, which is delivered as it is.
 */
export type GivenMessage =
  | (Omit<MessageParts, 'data'> & Readonly<{ data?: unknown; topic?: string }>)
  | Message;

/** The topic that messages come in by, and its subscription. */
export const TOPIC = 'projects/explore/topics/in';
export const SOURCE = 'projects/explore/subscriptions/in';

/** The messages are published a millisecond apart, from `startMs` on. Throws what `outgoing` throws. */
export function messagesOf(given: readonly GivenMessage[], startMs: number): readonly Message[] {
  return given.map((one, index) => {
    if ('publishTime' in one) return { ...one, subscription: SOURCE };
    const { data, topic: _ignored, ...parts } = one;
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
    throw refused(path, data, `text, bytes, or a value that JSON can hold (${textOf(error)})`);
  }
}

/**
 * For each message the place of its original: its own, or that of an earlier message which it repeats. A repeat is no
 * work of its own, so the run counts what either does towards the original.
 */
export function originalsOf(messages: readonly Message[]): readonly number[] {
  const names = messages.map(({ id, attributes, orderingKey }) => {
    const { [ATTRIBUTE.dedupId]: dedupId, [ATTRIBUTE.sequence]: sequence } = attributes;
    if (sequence === undefined) return dedupId ?? id;
    return `${sequence} of ${attributes[ATTRIBUTE.sequenceKey] ?? orderingKey}`;
  });
  return messages.map(({ data }, index) =>
    messages.findIndex((other, at) => names[at] === names[index] && other.data.equals(data)),
  );
}
