/** The attribute `resentAs`, with which Desk says how a consumer must treat a message that it sends again. */
import { ATTRIBUTE, omitAttributes } from './attributes.ts';
import type { Message } from './message.ts';

/**
 * - `arrival`: the message has not been delayed or debounced yet, although it comes through the return topic.
 * - `unordered`: no selector may give it a sequence number.
 */
type ResendMode = 'arrival' | 'unordered';

const resendModesOf = ({ attributes }: Message): string[] => attributes[ATTRIBUTE.resentAs]?.split(',') ?? [];

/** An older Desk asks for `arrival` by leaving this reason on the message. */
const hasSelectorFailed = ({ attributes }: Message): boolean =>
  attributes[ATTRIBUTE.deadLetterReason] === 'SELECTOR_FAILED';

export const isResentAs = (message: Message, request: ResendMode): boolean =>
  resendModesOf(message).includes(request) || (request === 'arrival' && hasSelectorFailed(message));

function withResendModes(message: Message, modes: readonly string[]): Message {
  const attributes = omitAttributes(message.attributes, [ATTRIBUTE.resentAs]);
  const resentAs = modes.length > 0 && { [ATTRIBUTE.resentAs]: [...new Set(modes)].join() };
  return { ...message, attributes: { ...attributes, ...resentAs } };
}

export const resentAs = (message: Message, request: ResendMode): Message =>
  withResendModes(message, [...resendModesOf(message), request]);

/** The request applies once. Otherwise the message would be delayed again each time it returns. */
export function withoutArrivalRequest(message: Message): Message {
  const attributes = omitAttributes(message.attributes, [ATTRIBUTE.deadLetterReason]);
  const otherModes = resendModesOf(message).filter((request) => request !== 'arrival');
  return withResendModes({ ...message, attributes }, otherModes);
}
