import { exponentialBackoffMs } from './backoff.ts';
import { type Clock, type ClockReading, readClocks, sleep } from '../core/clock.ts';

const POLL_BACKOFF = { minMs: 250, maxMs: 2_000 };

/** The deliveries of this process that wait for a lease. If its holder is in the same process, they need not poll. */
export class LeaseWaiters {
  readonly #clock: Clock;
  readonly #byId = new Map<string, Set<AbortController>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Repeats `claim` while the lease is busy, until the monotonic time `until`. `sentAt` is when the last call began. */
  async poll<Answer>(
    id: string,
    until: number,
    signal: AbortSignal,
    claim: (sentAt: ClockReading) => Promise<Readonly<{ answer: Answer; isBusy: boolean }>>,
  ): Promise<Readonly<{ answer: Answer; sentAt: ClockReading }>> {
    for (let polls = 1; ; polls += 1) {
      const sentAt = readClocks(this.#clock);
      const { answer, isBusy } = await claim(sentAt);
      const remainingMs = until - this.#clock.monotonic();
      if (!isBusy || remainingMs <= 0) return { answer, sentAt };
      await this.#sleep(id, Math.min(exponentialBackoffMs(polls, POLL_BACKOFF), remainingMs), signal);
      if (signal.aborted) return { answer, sentAt };
    }
  }

  wake(id: string): void {
    for (const waiter of this.#byId.get(id) ?? []) waiter.abort();
  }

  /** Resolves after `milliseconds`, on `wake(id)` or when `signal` is aborted. */
  async #sleep(id: string, milliseconds: number, signal: AbortSignal): Promise<void> {
    const waiter = new AbortController();
    const waiting = this.#byId.get(id) ?? new Set();
    this.#byId.set(id, waiting.add(waiter));
    await sleep(this.#clock, milliseconds, AbortSignal.any([waiter.signal, signal]));
    waiting.delete(waiter);
    if (waiting.size === 0) this.#byId.delete(id);
  }
}
