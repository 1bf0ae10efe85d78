/**
 * Registers many callbacks on one signal in constant time each. `addEventListener` scans all listeners for a
 * duplicate, which is slow when a thousand deliveries share a signal.
 */
import type { Cancel } from '../core/clock.ts';

const callbacksBySignal = new WeakMap<AbortSignal, Set<() => void>>();

/** As with a listener, a signal that is aborted already calls nothing. `callback` must not throw. */
export function onAbort(signal: AbortSignal, callback: () => void): Cancel {
  const callbacks = callbacksBySignal.get(signal) ?? new Set();
  callbacksBySignal.set(signal, callbacks.add(callback));
  if (callbacks.size === 1) signal.addEventListener('abort', runAbortCallbacks);
  return () => {
    callbacks.delete(callback);
    if (callbacks.size === 0) signal.removeEventListener('abort', runAbortCallbacks);
  };
}

function runAbortCallbacks(this: AbortSignal): void {
  for (const callback of callbacksBySignal.get(this) ?? []) callback();
}
