/**
 * Decides whether a message under a finished key is a copy, or another message with the same ID. Every store calls it,
 * and so does Desk to predict a retry. Redis records only the beginning of a fingerprint.
 */
export function classifyRepeat(fingerprint: string, recordedFingerprint: string): 'duplicate' | 'conflict' {
  return fingerprint.startsWith(recordedFingerprint) ? 'duplicate' : 'conflict';
}
