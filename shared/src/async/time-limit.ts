/**
 * Timeouts for calls that may hang. A client can wait for minutes when its server is down.
 *
 * A call that timed out keeps running and may still succeed. Every caller must tolerate that.
 */
import { type Clock, sleep } from '../core/clock.ts';
import { TransientError } from '../core/errors.ts';

/** Settles like `call`, or rejects with the error from `createTimeoutError` after `milliseconds`. */
export function withTimeLimit<Value>(
  clock: Clock,
  milliseconds: number,
  call: () => Promise<Value>,
  createTimeoutError: () => Error,
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const cancelTimeout = clock.after(milliseconds, () => reject(createTimeoutError()));
    const runCall = async (): Promise<void> => {
      try {
        resolve(await call());
      } catch (error) {
        reject(error);
      } finally {
        cancelTimeout();
      }
    };
    void runCall();
  });
}

/** The error for a call that timed out. `service` names the service. */
export const timeoutError = (service: string, milliseconds: number): TransientError =>
  new TransientError('TIMED_OUT', `${service} did not respond within ${milliseconds} ms.`);

/** Runs `call`, for at most what is left of a budget. */
export type TimeBudget = <Value>(call: () => Promise<Value>) => Promise<Value>;

/**
 * One timeout for all calls of an operation. After it expires, the running call and any further call reject with the
 * error from `createTimeoutError`.
 */
export function createTimeBudget(
  clock: Clock,
  milliseconds: number,
  createTimeoutError: () => Error,
): TimeBudget {
  const deadlineMs = clock.monotonic() + milliseconds;
  return (call) => {
    const remainingMs = deadlineMs - clock.monotonic();
    return remainingMs <= 0
      ? Promise.reject(createTimeoutError())
      : withTimeLimit(clock, remainingMs, call, createTimeoutError);
  };
}

/** Runs `work` with a signal that is aborted by `signal` or after `milliseconds`. Always waits for `work` to settle. */
export async function withTimeoutSignal<Result>(
  clock: Clock,
  milliseconds: number,
  signal: AbortSignal,
  work: (limitedSignal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const timeoutController = new AbortController();
  const cancelTimeout = clock.after(milliseconds, () => timeoutController.abort());
  try {
    return await work(AbortSignal.any([signal, timeoutController.signal]));
  } finally {
    cancelTimeout();
  }
}

/** Resolves with `result`, or with undefined if `milliseconds` pass or the signal is aborted first. */
export async function resultOrTimeout<Value>(
  clock: Clock,
  milliseconds: number,
  signal: AbortSignal,
  result: Promise<Value>,
): Promise<Value | undefined> {
  const raceController = new AbortController();
  const timeoutElapsed = sleep(clock, milliseconds, AbortSignal.any([raceController.signal, signal]));
  try {
    return await Promise.race([result, timeoutElapsed.then(() => undefined)]);
  } finally {
    raceController.abort();
  }
}

/** Rejects with the signal's reason when it is aborted. If it is already aborted, `work` does not start. */
export async function unlessAborted<Value>(signal: AbortSignal, work: () => Promise<Value>): Promise<Value> {
  signal.throwIfAborted();
  const abortRejection = Promise.withResolvers<never>();
  const rejectOnAbort = (): void => abortRejection.reject(signal.reason);
  signal.addEventListener('abort', rejectOnAbort, { once: true });
  try {
    return await Promise.race([work(), abortRejection.promise]);
  } finally {
    signal.removeEventListener('abort', rejectOnAbort);
  }
}
