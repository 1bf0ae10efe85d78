/**
 * Waits for a claim that another delivery holds. Deliveries of one key in this process share one poll, so a burst of
 * duplicates does not become a burst of writes.
 *
 * A delivery never stops waiting while its own request is in flight. An abandoned claim would block the key for a
 * lease.
 */
import { exponentialBackoffMs } from '../async/backoff.ts';
import { resultOrTimeout } from '../async/time-limit.ts';
import { type Clock, type ClockReading, readClocks, sleep } from '../core/clock.ts';
import type { ClaimAnswer, ClaimRequest, ClaimStore } from './claim-store.ts';
import { classifyRepeat } from './classify-repeat.ts';

export type PollResult = Readonly<{
  answer: ClaimAnswer;
  /** When the request that produced this result was sent. */
  sentAt: ClockReading;
}>;

export type SharedPolls = Readonly<{
  /**
   * Polls until the key is free or done. At the time `deadline`, it returns the last `inProgress` result. Rejects if the
   * store does.
   */
  wait(
    request: ClaimRequest,
    firstResult: PollResult,
    deadline: number,
    signal: AbortSignal,
  ): Promise<PollResult>;
  /** Makes the waiting deliveries poll now, because a delivery in this process has finished with the key. */
  wake(key: string): void;
}>;

type ActivePoll = { result: Promise<PollResult | undefined>; hurry: AbortController };

const POLL_BACKOFF = { minMs: 250, maxMs: 2_000 };
/** Added to the remaining lease, so that the next poll does not come just before it expires. */
const LEASE_EXPIRY_MARGIN_MS = 10;

export function sharedPolls(store: ClaimStore, clock: Clock): SharedPolls {
  const pollsByKey = new Map<string, ActivePoll>();

  /** Sleeps and then polls. Resolves with undefined if no time was left to poll. */
  const startPoll = (
    request: ClaimRequest,
    backoffMs: number,
    deadline: number,
    signal: AbortSignal,
  ): ActivePoll => {
    const { key } = request;
    const wakeController = new AbortController();
    const sleepAndClaim = async (): Promise<PollResult | undefined> => {
      try {
        const remainingMs = deadline - clock.monotonic();
        await sleep(
          clock,
          Math.min(backoffMs, remainingMs),
          AbortSignal.any([wakeController.signal, signal]),
        );
        if (signal.aborted || clock.monotonic() >= deadline) return undefined;
        const sentAt = readClocks(clock);
        return { answer: await store.claim(request), sentAt };
      } finally {
        pollsByKey.delete(key);
      }
    };
    const newPoll = { result: sleepAndClaim(), hurry: wakeController };
    pollsByKey.set(key, newPoll);
    return newPoll;
  };

  return {
    async wait(request, firstResult, deadline, signal) {
      let latestResult = firstResult;
      for (let pollCount = 1; latestResult.answer.kind === 'inProgress'; pollCount += 1) {
        if (signal.aborted || clock.monotonic() >= deadline) return latestResult;
        const activePoll = pollsByKey.get(request.key);
        if (activePoll === undefined) {
          const { remainingMs } = latestResult.answer;
          const backoffMs = exponentialBackoffMs(pollCount, POLL_BACKOFF);
          // Zero means contention or rejected writes, and polling faster would make that worse.
          const delayMs =
            remainingMs > 0 ? Math.min(backoffMs, remainingMs + LEASE_EXPIRY_MARGIN_MS) : backoffMs;
          const pollResult = await startPoll(request, delayMs, deadline, signal).result;
          if (pollResult === undefined) return latestResult;
          latestResult = pollResult;
        } else {
          const sharedResult = await resultOrTimeout(
            clock,
            deadline - clock.monotonic(),
            signal,
            activePoll.result,
          );
          if (sharedResult !== undefined)
            latestResult = {
              answer: adaptClaimResult(sharedResult.answer, request),
              sentAt: sharedResult.sentAt,
            };
        }
      }
      return latestResult;
    },
    wake: (key) => pollsByKey.get(key)?.hurry.abort(),
  };
}

/** Translates the result of another delivery's request for the same key into this delivery's result. */
export function adaptClaimResult(answer: ClaimAnswer, { fingerprint, leaseMs }: ClaimRequest): ClaimAnswer {
  if (answer.kind === 'claimed') return { kind: 'inProgress', remainingMs: leaseMs };
  if (answer.kind !== 'duplicate' && answer.kind !== 'conflict') return answer;
  return { ...answer, kind: classifyRepeat(fingerprint, answer.fingerprint) };
}
