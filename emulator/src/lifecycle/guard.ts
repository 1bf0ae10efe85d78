/**
 * Kills a child process when this process ends for any reason. A small shell reads a pipe that only this process has
 * open, and the kernel closes the pipe even after SIGKILL. The shell has its own session, so signals to our process
 * group do not reach it.
 *
 * Windows needs no guard, because Node's children belong to a job that ends with their parent.
 */
import { type ChildProcess, spawn } from 'node:child_process';

export type Guard = Readonly<{
  pid: number | undefined;
  /** Resolves when the guard process has exited, whether it was dismissed or killed. */
  gone: Promise<void>;
  /** Stops the guard. Call this when the child has exited, because its PID may be reused. */
  dismiss(): void;
}>;

/** The shell's `read` returns only when the pipe closes, because nothing is ever written to it. */
const KILL_ON_PIPE_CLOSE_SCRIPT = `trap '' HUP INT TERM; while read -r _; do :; done; kill -9 "$1" 2>/dev/null`;

export function startOrphanGuard(pid: number): Guard {
  if (process.platform === 'win32') {
    const { promise, resolve } = Promise.withResolvers<void>();
    return { pid: undefined, gone: promise, dismiss: resolve };
  }
  const shell: ChildProcess = spawn('/bin/sh', ['-c', KILL_ON_PIPE_CLOSE_SCRIPT, 'guard', String(pid)], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  const guardExited = new Promise<void>((resolve) => {
    shell.once('exit', () => resolve()).once('error', () => resolve());
  });
  return { pid: shell.pid, gone: guardExited, dismiss: () => void shell.kill('SIGKILL') };
}
