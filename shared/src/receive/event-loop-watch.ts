/**
 * Logs a blocked event loop, which stops the renewal of leases. It counts only the time during which handlers run,
 * because a platform may freeze an idle process.
 */
import type { Cancel, Clock } from '../core/clock.ts';
import type { Log } from '../core/log.ts';

const CHECK_INTERVAL_MS = 1_000;
/** A third of a claim's default lease. */
const MAX_BLOCKED_MS = 10_000;

type Options = Readonly<{ clock: Clock; log: Log; consumer: string; concurrency: number; stop: AbortSignal }>;

export class EventLoopWatch {
  readonly #options: Options;
  #runningCount = 0;
  /** How long at least one handler has run since the last check, up to `#countedUntil`. */
  #busyMs = 0;
  #countedUntil = 0;
  #cancelCheck: Cancel | undefined;

  constructor(options: Options) {
    this.#options = options;
    options.stop.addEventListener('abort', () => this.#cancelCheck?.());
  }

  handlerStarted(): void {
    this.#countBusyTime();
    this.#runningCount += 1;
    if (this.#cancelCheck === undefined) this.#scheduleCheck();
  }

  handlerEnded(): void {
    this.#countBusyTime();
    this.#runningCount -= 1;
  }

  #countBusyTime(): void {
    const nowMs = this.#options.clock.monotonic();
    if (this.#runningCount > 0) this.#busyMs += nowMs - this.#countedUntil;
    this.#countedUntil = nowMs;
  }

  #scheduleCheck(): void {
    const { clock, stop } = this.#options;
    if (!stop.aborted) this.#cancelCheck = clock.after(CHECK_INTERVAL_MS, () => this.#check());
  }

  #check(): void {
    const { log, consumer, concurrency } = this.#options;
    this.#countBusyTime();
    const blockedMs = this.#busyMs - CHECK_INTERVAL_MS;
    this.#busyMs = 0;
    this.#cancelCheck = undefined;
    if (this.#runningCount > 0) this.#scheduleCheck();
    if (blockedMs <= MAX_BLOCKED_MS) return;
    log.warn(
      'The event loop was blocked while handlers ran, so leases could not be renewed and messages may run twice. ' +
        'Keep concurrency times synchronous time, summed over all subscribers, below ten seconds, or use a worker thread.',
      { event: 'event_loop_blocked', milliseconds: Math.round(blockedMs), consumer, concurrency },
    );
  }
}
