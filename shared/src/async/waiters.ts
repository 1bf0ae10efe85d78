import { exponentialBackoffMs } from './backoff.ts';
import { type Clock, type ClockReading, readClocks, sleep } from '../core/clock.ts';

const POLL_BACKOFF = { minMs: 250, maxMs: 2_000 };

/** The deliveries of this process that wait for a lease. If its holder is in the same process, they need not poll. */
export class LeaseWaiters {
  readonly #clock: Clock;
  readonly #waitersById = new Map<string, Set<AbortController>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Repeats `claim` while the lease is busy, until the monotonic time `deadlineMs`. `sentAt` is when the last call began. */
  async poll<Answer>(
    id: string,
    deadlineMs: number,
    signal: AbortSignal,
    claim: (sentAt: ClockReading) => Promise<Readonly<{ answer: Answer; isBusy: boolean }>>,
  ): Promise<Readonly<{ answer: Answer; sentAt: ClockReading }>> {
    for (let pollCount = 1; ; pollCount += 1) {
      const sentAt = readClocks(this.#clock);
      const { answer, isBusy } = await claim(sentAt);
      const remainingMs = deadlineMs - this.#clock.monotonic();
      if (!isBusy || remainingMs <= 0) return { answer, sentAt };
      await this.#sleep(id, Math.min(exponentialBackoffMs(pollCount, POLL_BACKOFF), remainingMs), signal);
      if (signal.aborted) return { answer, sentAt };
    }
  }

  wake(id: string): void {
    for (const waiter of this.#waitersById.get(id) ?? []) waiter.abort();
  }

  /** Resolves after `milliseconds`, on `wake(id)` or when `signal` is aborted. */
  async #sleep(id: string, milliseconds: number, signal: AbortSignal): Promise<void> {
    const waiter = new AbortController();
    const leaseWaiters = this.#waitersById.get(id) ?? new Set();
    this.#waitersById.set(id, leaseWaiters.add(waiter));
    await sleep(this.#clock, milliseconds, AbortSignal.any([waiter.signal, signal]));
    leaseWaiters.delete(waiter);
    if (leaseWaiters.size === 0) this.#waitersById.delete(id);
  }
}
