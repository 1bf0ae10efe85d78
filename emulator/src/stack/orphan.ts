/**
 * npm runs a script in a shell and forwards signals only to that shell, which leaves the program running. A program
 * that npm started therefore watches for a change of its parent process.
 */

const POLL_INTERVAL_MS = 250;

/** Calls `stop` once when npm's shell is gone. Does nothing in a program that npm did not start. */
export function onOrphaned(stop: () => void): void {
  if (process.env['npm_lifecycle_event'] === undefined) return;
  const parentPid = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === parentPid) return;
    clearInterval(timer);
    stop();
  }, POLL_INTERVAL_MS);
  timer.unref();
}
