/**
 * An AbortSignal with a movable deadline. `aborted`, `reason` and `throwIfAborted()` check the clock on every use.
 *
 * A timer alone is not enough. After a stall, I/O callbacks may run before the timer, and the handler would continue
 * under a lease that it has lost. Listeners are notified by the timer or by the first check, whichever is earlier.
 *
 * The signal, its timer and its listener are created on first use, because they are expensive and most handlers never
 * read the signal.
 */
import type { Clock } from '../core/clock.ts';

export type DeadlineSignal = Readonly<{
  signal: AbortSignal;
  /** Returns `signal.aborted` without creating the signal. */
  isAborted(): boolean;
  /** Replaces the deadline (a time of `clock.monotonic()`). Does nothing once the signal is aborted. */
  moveTo(deadline: number): void;
  abort(reason: unknown): void;
  /** Stops the timer and the listener on the parent. The signal keeps comparing the clock. */
  close(): void;
}>;

/**
 * The signal is also aborted when `parentSignal` is. `createTimeoutError` creates the abort reason when the deadline passes or `hasExpired`
 * returns true. `hasExpired` detects an expiry that the monotonic clock missed while the machine was suspended.
 */
export function deadlineSignal(
  clock: Clock,
  parentSignal: AbortSignal | undefined,
  deadline: number,
  createTimeoutError: () => unknown,
  hasExpired: () => boolean = () => false,
): DeadlineSignal {
  let abortController: AbortController | undefined;
  let hasAborted = false;
  let abortReason: unknown;
  let currentDeadline = deadline;
  let cancelTimer = (): void => {};
  let isClosed = false;

  const abort = (reason: unknown): void => {
    if (hasAborted) return;
    hasAborted = true;
    abortReason = reason;
    close();
    abortController?.abort(reason);
  };
  const checkAborted = (): boolean => {
    if (hasAborted) return true;
    if (parentSignal?.aborted) abort(parentSignal.reason);
    else if (clock.monotonic() >= currentDeadline || hasExpired()) abort(createTimeoutError());
    return hasAborted;
  };
  const armTimer = (): void => {
    cancelTimer();
    if (abortController === undefined || isClosed || !Number.isFinite(currentDeadline)) return;
    cancelTimer = clock.after(currentDeadline - clock.monotonic(), () => {
      // A timer may fire a little early; then there is a little left to wait.
      if (!checkAborted()) armTimer();
    });
  };
  const onParentAbort = (): void => void checkAborted();
  const close = (): void => {
    isClosed = true;
    cancelTimer();
    if (abortController !== undefined) parentSignal?.removeEventListener('abort', onParentAbort);
  };
  const createController = (): AbortController => {
    const controller = new AbortController();
    const { signal } = controller;
    Object.defineProperties(signal, {
      aborted: { get: checkAborted },
      // Read through the prototype, where `abort` has put it.
      reason: {
        get: () => (checkAborted() ? Reflect.get(AbortSignal.prototype, 'reason', signal) : undefined),
      },
      throwIfAborted: {
        value: () => {
          if (checkAborted()) throw signal.reason;
        },
      },
    });
    abortController = controller;
    if (hasAborted) controller.abort(abortReason);
    else if (!isClosed) parentSignal?.addEventListener('abort', onParentAbort, { once: true });
    if (!checkAborted()) armTimer();
    return controller;
  };

  return {
    get signal() {
      return (abortController ?? createController()).signal;
    },
    isAborted: checkAborted,
    moveTo(next) {
      // Without a signal there is no timer, so check the old deadline now.
      if (abortController === undefined ? checkAborted() : hasAborted) return;
      currentDeadline = next;
      if (!checkAborted()) armTimer();
    },
    abort,
    close,
  };
}
