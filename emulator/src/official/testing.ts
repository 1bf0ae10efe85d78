/** Test helpers: a stand-in for an emulator, and checks that processes have exited and ports are closed. */
import { readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { isPortListening } from '../stack/child.ts';
import type { LaunchOptions } from './launch.ts';

/**
 * Returns options that launch a Node script as if it were an emulator. The script can read its port from the `port`
 * variable.
 */
export function standIn(port: number, program: string): LaunchOptions {
  return {
    title: 'the stand-in',
    command: process.execPath,
    args: ['-e', `const port = ${port}; ${program}`],
    port,
    readyLine: /listening on \d+/,
    answers: () => isPortListening(port),
    log: () => undefined,
  };
}

/** A stand-in script that listens and logs the ready line. */
export const LISTENS = `
  require('node:net').createServer().listen(port, '127.0.0.1', () => console.log('listening on ' + port));`;

/** Waits until the processes have exited and the ports are closed. Throws after two minutes. */
export async function untilGone(pids: readonly number[], ports: readonly number[]): Promise<void> {
  let left: readonly string[] = [];
  for (let look = 0; look < 6_000; look += 1, await wait(20)) {
    const open = await Promise.all(ports.map((port) => isPortListening(port)));
    left = [
      ...pids.filter(isRunning).map((pid) => `process ${pid}`),
      ...ports.filter((_, index) => open[index]).map((port) => `port ${port}`),
    ];
    if (left.length === 0) return;
  }
  throw new Error(`still there: ${left.join(', ')}`);
}

export function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
  } catch {
    return false;
  }
  try {
    // Treat a zombie as exited, because some containers have no process that reaps orphans.
    return !/^\d+ \(.*\) Z/s.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return process.platform !== 'linux';
  }
}
