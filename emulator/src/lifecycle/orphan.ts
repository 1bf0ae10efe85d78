/**
 * npm runs a script in a shell and forwards signals only to that shell, which leaves the program running. A program
 * that npm started therefore watches for a change of its parent process.
 */

const POLL_INTERVAL_MS = 250;

/** Calls `stop` once when npm's shell is gone. Does nothing in a program that npm did not start. */
export function onOrphaned(stop: () => void): void {
  if (process.env['npm_lifecycle_event'] === undefined) return;
  const parentPid = process.ppid;
  const isWindows = process.platform === 'win32';
  // A script that starts this program in the background has already ended.
  if (isWindows && !exists(parentPid)) return;
  const timer = setInterval(() => {
    if (isWindows ? exists(parentPid) : process.ppid === parentPid) return;
    clearInterval(timer);
    stop();
  }, POLL_INTERVAL_MS);
  timer.unref();
}

/** On Windows, a process keeps the ID of a parent that has exited. */
function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}
