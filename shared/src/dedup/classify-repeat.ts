/** Matches a result of `hashOf`. Redis shortens only such values, because others may differ only at the end. */
export const HASH_PATTERN = /^[\w-]{43}$/;
/** The length of a hashed fingerprint in Redis, which is 72 bits. */
export const SHORT_FINGERPRINT_LENGTH = 12;

/**
 * Decides whether a message under a finished key is a copy, or another message with the same ID. Every store calls it,
 * and so does Desk to predict a retry.
 */
export function classifyRepeat(fingerprint: string, recorded: string): 'duplicate' | 'conflict' {
  const isShortened = recorded.length === SHORT_FINGERPRINT_LENGTH && HASH_PATTERN.test(fingerprint);
  const isCopy = isShortened ? fingerprint.startsWith(recorded) : fingerprint === recorded;
  return isCopy ? 'duplicate' : 'conflict';
}
