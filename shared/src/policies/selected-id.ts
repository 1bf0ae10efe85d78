/**
 * A selected `dedupId` replaces the attribute. If the selector also reads that attribute, it must see the publisher's
 * value, and only once. Otherwise a delay, a retry or a replay would give the message another identity.
 */
import { ATTRIBUTE, omitAttributes } from '../core/attributes.ts';
import type { Message } from '../core/message.ts';
import { attemptOf } from '../delay/reschedule.ts';
import { ifReadable, type ParsedSelector, readIfPresent, type Selector } from './selector.ts';

const withoutDedupId = (message: Message): Message => ({
  ...message,
  attributes: omitAttributes(message.attributes, [ATTRIBUTE.dedupId]),
});

const isRetry = (message: Message): boolean =>
  attemptOf(message) > 0 || ATTRIBUTE.throttleSlot in message.attributes;

/** Whether a returning message must keep its `dedupId`. */
export function keepsSelectedId(selector: Selector | undefined, message: Message): boolean {
  const { attributes } = message;
  const dedupId = attributes[ATTRIBUTE.dedupId];
  if (dedupId === undefined) return false;
  // The value of a list is a JSON array. Any other value has not been selected yet.
  if (typeof selector !== 'function')
    return Array.isArray(selector) && selector.includes('attribute:dedupId') && dedupId.startsWith('["');
  // Pub/Sub's own dead letters have not passed the selector, and have none of these marks.
  const hasPassed =
    isRetry(message) || ATTRIBUTE.originMessageId in attributes || ATTRIBUTE.deliveredAfter in attributes;
  return hasPassed && readsDedupId(selector, message);
}

function readsDedupId(selector: (message: Message) => unknown, message: Message): boolean {
  try {
    return selector(withoutDedupId(message)) !== selector(message);
  } catch {
    // The selector needs the attribute, or rejects its own earlier result.
    return true;
  }
}

/**
 * For a message whose `dedupId` Desk has generated. Returns the value that its first delivery got, if there was one. A
 * value that depends on the message ID or the publish time is lost, and would differ each time that Desk sends it.
 */
export function selectWithoutId(selector: ParsedSelector, message: Message): string | undefined {
  const read = (delivery: Message): string | undefined =>
    ifReadable(() => readIfPresent(selector, withoutDedupId(delivery)));
  const value = read(message);
  return value === read({ ...message, id: `${message.id}0`, publishTime: new Date(0) }) ? value : undefined;
}

/**
 * Releases up to 0.15.0 select a message again when it returns from its delay. Returns the ID under which they have
 * recorded a copy of this returning message.
 */
export const reselectedIdOf = (selector: ParsedSelector, message: Message): string | undefined =>
  ATTRIBUTE.deliveredAfter in message.attributes && !isRetry(message)
    ? ifReadable(() => readIfPresent(selector, message))
    : undefined;
