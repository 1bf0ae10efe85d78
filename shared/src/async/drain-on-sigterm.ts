/**
 * On SIGTERM, closes every receiver and then lets the process exit. If the process is killed first, its unfinished
 * messages are redelivered.
 */

type Close = () => Promise<void>;

/** All receivers share one listener, because Node warns about more than ten. */
const receivers = new Set<Close>();
let isDraining = false;

/** Registers `close`, which must not reject. Returns a function that unregisters it. */
export function drainOnSigterm(close: Close): () => void {
  // Runs first, so that it can count the application's listeners, including those added with `once`.
  if (receivers.size === 0 && !isDraining) process.prependListener('SIGTERM', onSigterm);
  receivers.add(close);
  return () => {
    receivers.delete(close);
    if (receivers.size === 0 && !isDraining) process.off('SIGTERM', onSigterm);
  };
}

function onSigterm(): void {
  // A second signal must not cut the drain short; SIGKILL does that.
  if (isDraining) return;
  isDraining = true;
  const isAlone = process.listenerCount('SIGTERM') === 1;
  void Promise.all([...receivers].map((close) => close())).then(() => {
    isDraining = false;
    process.off('SIGTERM', onSigterm);
    // If the application has its own listener, that listener decides when to exit.
    if (isAlone) process.kill(process.pid, 'SIGTERM');
  });
}
