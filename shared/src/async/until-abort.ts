import { onAbort } from './on-abort.ts';

/** Settles like `call`, or rejects when the signal is aborted. The call may still succeed after that. */
export const untilAbort = <Value>(
  signal: AbortSignal,
  call: () => Promise<Value>,
  createError: () => Error,
): Promise<Value> =>
  new Promise((resolve, reject) => {
    const giveUp = (): void => reject(createError());
    if (signal.aborted) giveUp();
    else call().then(resolve, reject).finally(onAbort(signal, giveUp));
  });
