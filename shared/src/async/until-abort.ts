import { onAbort } from './on-abort.ts';

/**
 * Settles like `call`, or rejects when the signal is aborted. The call may still succeed after that. If the signal is
 * already aborted, `call` does not start.
 *
 * If the call settles and the signal is then aborted in the same tick, the abort wins. With `unlessAborted`, the call wins.
 */
export const untilAbort = <Value>(
  signal: AbortSignal,
  call: () => Promise<Value>,
  createError: () => Error,
): Promise<Value> =>
  new Promise((resolve, reject) => {
    const giveUp = (): void => reject(createError());
    if (signal.aborted) return giveUp();
    const stopListening = onAbort(signal, giveUp);
    try {
      call().then(resolve, reject).finally(stopListening);
    } catch (error) {
      stopListening();
      reject(error);
    }
  });
