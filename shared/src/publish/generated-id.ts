/**
 * Recognizes the values of `dedupId` that no publisher chose: `SUBSCRIPTION/MESSAGE_ID`, the ID of an occurrence, and
 * either of them with a derived suffix. The IDs of transactions and returned messages have no such form.
 */
import { ATTRIBUTE, occurrenceMsOf } from '../core/attributes.ts';
import { hashOf } from '../core/hash.ts';
import { idInDedupId } from './position.ts';

export const withoutSuffix = (dedupId: string): string => dedupId.replace(/\/[\w-]{43}$/, '');

export function isGeneratedId(dedupId: unknown): boolean {
  if (typeof dedupId !== 'string') return false;
  const attributes = { [ATTRIBUTE.dedupId]: withoutSuffix(dedupId) };
  return (idInDedupId(attributes) ?? occurrenceMsOf(attributes)) !== undefined;
}

/** Pub/Sub's own dead letter has lost its message ID, so Desk gives it such an ID. */
export const isDeadLetterId = (dedupId: string): boolean => dedupId.startsWith('dead-letter/');

/** Replaces an earlier suffix, so that repeated requeues do not lengthen the ID. */
export const deriveId = (dedupId: string, contentHash: string): string =>
  `${withoutSuffix(dedupId)}/${hashOf(dedupId, contentHash)}`;

/** Returns the first message ID if the consumer of `source` generated `dedupId`, and the ID has no suffix. */
export const ownMessageIdIn = (dedupId: string, source: string): string | undefined =>
  dedupId.startsWith(`${source}/`) ? idInDedupId({ [ATTRIBUTE.dedupId]: dedupId }) : undefined;
