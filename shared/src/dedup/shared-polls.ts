/**
 * Waits for a claim that another delivery holds. Deliveries of one key in this process share one poll, so a burst of
 * duplicates does not become a burst of writes.
 *
 * A delivery never stops waiting while its own request is in flight. An abandoned claim would block the key for a
 * lease.
 */
import { pauseAfter } from '../async/backoff.ts';
import { inTime } from '../async/time-limit.ts';
import { type Clock, type Moment, momentOf, sleep } from '../core/clock.ts';
import type { ClaimAnswer, ClaimRequest, ClaimStore } from './claim-store.ts';

export type Waited = Readonly<{
  answer: ClaimAnswer;
  /** When the request that produced this result was sent. */
  sentAt: Moment;
}>;

export type SharedPolls = Readonly<{
  /**
   * Polls until the key is free or done. At the time `until`, it returns the last `inProgress` result. Rejects if the
   * store does.
   */
  wait(request: ClaimRequest, first: Waited, until: number, signal: AbortSignal): Promise<Waited>;
  /** Makes the waiting deliveries poll now, because a delivery in this process has finished with the key. */
  wake(key: string): void;
}>;

type Poll = { result: Promise<Waited | undefined>; hurry: AbortController };

const PAUSES = { minMs: 250, maxMs: 2_000 };
/** Added to the remaining lease, so that the next poll does not come just before it expires. */
const MARGIN_MS = 10;

export function sharedPolls(store: ClaimStore, clock: Clock): SharedPolls {
  const polls = new Map<string, Poll>();

  /** Sleeps and then polls. Resolves with undefined if no time was left to poll. */
  const poll = (request: ClaimRequest, pauseMs: number, until: number, signal: AbortSignal): Poll => {
    const { key } = request;
    const hurry = new AbortController();
    const ask = async (): Promise<Waited | undefined> => {
      try {
        const left = until - clock.monotonic();
        await sleep(clock, Math.min(pauseMs, left), AbortSignal.any([hurry.signal, signal]));
        if (signal.aborted || clock.monotonic() >= until) return undefined;
        const sentAt = momentOf(clock);
        return { answer: await store.claim(request), sentAt };
      } finally {
        polls.delete(key);
      }
    };
    const started = { result: ask(), hurry };
    polls.set(key, started);
    return started;
  };

  return {
    async wait(request, first, until, signal) {
      let last = first;
      for (let looks = 1; last.answer.kind === 'inProgress'; looks += 1) {
        if (signal.aborted || clock.monotonic() >= until) return last;
        const other = polls.get(request.key);
        if (other === undefined) {
          const { remainingMs } = last.answer;
          const pauseMs = pauseAfter(looks, PAUSES);
          // Zero means contention or rejected writes, and polling faster would make that worse.
          const wantedMs = remainingMs > 0 ? Math.min(pauseMs, remainingMs + MARGIN_MS) : pauseMs;
          const asked = await poll(request, wantedMs, until, signal).result;
          if (asked === undefined) return last;
          last = asked;
        } else {
          const shared = await inTime(clock, until - clock.monotonic(), signal, other.result);
          if (shared !== undefined)
            last = { answer: answerFor(shared.answer, request), sentAt: shared.sentAt };
        }
      }
      return last;
    },
    wake: (key) => polls.get(key)?.hurry.abort(),
  };
}

/** Translates the result of another delivery's request for the same key into this delivery's result. */
export function answerFor(answer: ClaimAnswer, { fingerprint, leaseMs }: ClaimRequest): ClaimAnswer {
  if (answer.kind === 'claimed') return { kind: 'inProgress', remainingMs: leaseMs };
  if (answer.kind !== 'duplicate' && answer.kind !== 'conflict') return answer;
  return { ...answer, kind: fingerprint.startsWith(answer.fingerprint) ? 'duplicate' : 'conflict' };
}
