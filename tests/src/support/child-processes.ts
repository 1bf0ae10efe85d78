/** Helpers for child processes that a test starts and kills. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';

/**
 * Waits for the child's next IPC message. Rejects if the child exits first, so that a failed start fails the test
 * immediately.
 */
export async function heard(child: ChildProcess): Promise<unknown> {
  const ended = async (): Promise<never> => {
    const [code, signal] = await once(child, 'exit');
    throw new Error(`a process ended with ${code ?? signal}`);
  };
  return Promise.race([once(child, 'message'), ended()]);
}

/** Kills the child with SIGKILL and waits for it to exit. */
export async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill('SIGKILL');
  await exited;
}
