import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';

/** Kills the server with SIGKILL if it is still running, and waits for it to exit. */
export async function kill(server: ChildProcess): Promise<void> {
  if (server.exitCode !== null || server.signalCode !== null) return;
  const exited = once(server, 'exit');
  server.kill('SIGKILL');
  await exited;
}
