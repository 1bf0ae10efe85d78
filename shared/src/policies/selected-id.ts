/**
 * A selected `dedupId` replaces the attribute. If the selector also reads that attribute, selecting again would give
 * each retry another identity.
 */
import { ATTRIBUTE, omitAttributes } from '../core/attributes.ts';
import type { Message } from '../core/message.ts';
import { attemptOf } from '../delay/reschedule.ts';
import type { Selector } from './selector.ts';

/**
 * Whether a returning message must keep its `dedupId`. A message that returns from a delay is selected again, because
 * the stored records of delayed messages have that ID.
 */
export function keepsSelectedId(selector: Selector | undefined, message: Message): boolean {
  const { attributes } = message;
  const dedupId = attributes[ATTRIBUTE.dedupId];
  if (dedupId === undefined) return false;
  const isRetry = attemptOf(message) > 0 || ATTRIBUTE.throttleSlot in attributes;
  if (typeof selector === 'function') {
    // Pub/Sub's own dead letters have not passed the selector, and have no first ID.
    const hasWaitedForClaim =
      ATTRIBUTE.originMessageId in attributes && !(ATTRIBUTE.deliveredAfter in attributes);
    return (isRetry || hasWaitedForClaim) && readsDedupId(selector, message);
  }
  // The value of a list is a JSON array. Any other value has not been selected yet.
  if (!Array.isArray(selector) || !selector.includes('attribute:dedupId') || !dedupId.startsWith('["'))
    return false;
  return isRetry || ATTRIBUTE.retryAttempt in attributes || !(ATTRIBUTE.deliveredAfter in attributes);
}

function readsDedupId(selector: (message: Message) => unknown, message: Message): boolean {
  const attributes = omitAttributes(message.attributes, [ATTRIBUTE.dedupId]);
  try {
    return selector({ ...message, attributes }) !== selector(message);
  } catch {
    // The selector needs the attribute, or rejects its own earlier result.
    return true;
  }
}
