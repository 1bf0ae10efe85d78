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
 * The signal is also aborted when `parent` is. `late` creates the abort reason when the deadline passes or `isOver`
 * returns true. `isOver` detects an expiry that the monotonic clock missed while the machine was suspended.
 */
export function deadlineSignal(
  clock: Clock,
  parent: AbortSignal | undefined,
  deadline: number,
  late: () => unknown,
  isOver: () => boolean = () => false,
): DeadlineSignal {
  let made: AbortController | undefined;
  let over = false;
  let why: unknown;
  let current = deadline;
  let cancel = (): void => {};
  let closed = false;

  const abort = (reason: unknown): void => {
    if (over) return;
    over = true;
    why = reason;
    close();
    made?.abort(reason);
  };
  const look = (): boolean => {
    if (over) return true;
    if (parent?.aborted) abort(parent.reason);
    else if (clock.monotonic() >= current || isOver()) abort(late());
    return over;
  };
  const arm = (): void => {
    cancel();
    if (made === undefined || closed || !Number.isFinite(current)) return;
    cancel = clock.after(current - clock.monotonic(), () => {
      // A timer may fire a little early; then there is a little left to wait.
      if (!look()) arm();
    });
  };
  const follow = (): void => void look();
  const close = (): void => {
    closed = true;
    cancel();
    if (made !== undefined) parent?.removeEventListener('abort', follow);
  };
  const make = (): AbortController => {
    const controller = new AbortController();
    const { signal } = controller;
    Object.defineProperties(signal, {
      aborted: { get: look },
      // Read through the prototype, where `abort` has put it.
      reason: { get: () => (look() ? Reflect.get(AbortSignal.prototype, 'reason', signal) : undefined) },
      throwIfAborted: {
        value: () => {
          if (look()) throw signal.reason;
        },
      },
    });
    made = controller;
    if (over) controller.abort(why);
    else if (!closed) parent?.addEventListener('abort', follow, { once: true });
    if (!look()) arm();
    return controller;
  };

  return {
    get signal() {
      return (made ?? make()).signal;
    },
    isAborted: look,
    moveTo(next) {
      // Without a signal there is no timer, so check the old deadline now.
      if (made === undefined ? look() : over) return;
      current = next;
      if (!look()) arm();
    },
    abort,
    close,
  };
}
