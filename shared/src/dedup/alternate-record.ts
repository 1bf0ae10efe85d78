/** Checks the second key under which a message can be recorded (see `alternateKeyOf`). */
import type { ClaimAnswer, ClaimStore, HeldClaim } from './claim-store.ts';

/** A claim store has no read operation, so the check takes a claim that expires at once. */
const PROBE_LEASE_MS = 1;

/**
 * If the message is done or running under `key`, releases `held` and returns that answer. Returns undefined if the
 * message may run. A store failure also releases `held`, and is rethrown.
 *
 * Each delivery claims its own key first, so of two deliveries that check each other's key, at most one runs.
 */
export async function yieldToAlternateRecord(
  store: ClaimStore,
  held: HeldClaim,
  key: string,
): Promise<ClaimAnswer | undefined> {
  // A claim that cannot be released expires with its lease.
  const release = (claim: HeldClaim): Promise<void> => store.release(claim).catch(() => {});
  let mayRun = false;
  try {
    const answer = await store.claim({ ...held.request, key, leaseMs: PROBE_LEASE_MS, mayTakeOver: false });
    if (answer.kind === 'claimed') await release(answer.held);
    const isRunning = answer.kind === 'inProgress' && answer.remainingMs > PROBE_LEASE_MS;
    mayRun = !isRunning && answer.kind !== 'duplicate';
    return mayRun ? undefined : answer;
  } finally {
    if (!mayRun) await release(held);
  }
}
