/** The store under test, and claim requests for it. */
import assert from 'node:assert/strict';
import type { ClaimAnswer, ClaimRequest, ClaimStore } from '../../dedup/claim-store.ts';

export type ClaimStoreUnderTest = Readonly<{
  store: ClaimStore;
  /** Advances the store's clock. */
  pass(milliseconds: number): Promise<void>;
  /**
   * Test cases for records in an unknown format. `plant` writes such a record under the given key, and `what` describes
   * it.
   */
  plantUnrecognised?: readonly Readonly<{ what: string; plant(key: string): Promise<void> }>[];
  close(): Promise<void>;
}>;

/** A lease or retention that is short enough to wait for on a real store, and long enough for a slow machine. */
export const SHORT_MS = 150;
export const LONG_MS = 60_000;

let made = 0;
export const newKey = (): string => `key-${process.pid}-${Date.now()}-${(made += 1)}`;

/** Returns a claim request from a new owner, for a new key unless `fields` sets one. */
export function request(fields: Partial<ClaimRequest> = {}): ClaimRequest {
  made += 1;
  return {
    key: newKey(),
    owner: `owner-${made}`,
    fingerprint: 'A',
    messageId: String(made),
    leaseMs: LONG_MS,
    retentionMs: LONG_MS,
    mayTakeOver: true,
    ...fields,
  };
}

export async function claimed(
  store: ClaimStore,
  asked: ClaimRequest,
): Promise<Extract<ClaimAnswer, { kind: 'claimed' }>> {
  const answer = await store.claim(asked);
  assert.ok(answer.kind === 'claimed', `expected to get the claim, not ${JSON.stringify(answer)}`);
  return answer;
}
