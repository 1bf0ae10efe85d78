import { type Clock, sleep } from '../../core/clock.ts';

/** The deliveries of this process that wait for a lease. If its holder is in the same process, they need not poll. */
export class Waiters {
  readonly #clock: Clock;
  readonly #byId = new Map<string, Set<AbortController>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves after `milliseconds`, on `wake(id)` or when `signal` is aborted. */
  async sleep(id: string, milliseconds: number, signal: AbortSignal): Promise<void> {
    const waiter = new AbortController();
    const waiting = this.#byId.get(id) ?? new Set();
    this.#byId.set(id, waiting.add(waiter));
    await sleep(this.#clock, milliseconds, AbortSignal.any([waiter.signal, signal]));
    waiting.delete(waiter);
    if (waiting.size === 0) this.#byId.delete(id);
  }

  wake(id: string): void {
    for (const waiter of this.#byId.get(id) ?? []) waiter.abort();
  }
}
