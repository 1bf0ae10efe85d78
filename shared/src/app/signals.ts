/** Drains an app on SIGTERM, and on SIGINT while it has something to drain. */
import { setImmediate } from 'node:timers/promises';
import { type DrainRegistration, drainWhileBusy } from '../async/drain-on-sigterm.ts';
import type { Log } from '../core/log.ts';

export class AppSignals {
  readonly #registration: DrainRegistration;
  #workCount = 0;

  constructor(drain: () => Promise<void>, runningHandlers: ReadonlySet<unknown>, log: Log) {
    this.#registration = drainWhileBusy(drain, { count: () => runningHandlers.size, log });
  }

  /** Handles SIGINT from now on, for work that runs until the shutdown. */
  addWork(): void {
    this.#workCount += 1;
    if (this.#workCount === 1) this.#registration.setBusy(true);
  }

  /** Handles SIGINT until the call settles. The caller may start synchronous work as soon as the result settles. */
  async during<Result>(call: Promise<Result>): Promise<Result> {
    this.addWork();
    try {
      return await call;
    } finally {
      // Node drops a queued signal with its last listener. The event loop reads signals between these two turns, so
      // only a signal during the second turn is lost.
      if (this.#workCount === 1) await setImmediate().then(() => setImmediate());
      this.#workCount -= 1;
      if (this.#workCount === 0) this.#registration.setBusy(false);
    }
  }

  close(): void {
    this.#registration.unregister();
  }
}
