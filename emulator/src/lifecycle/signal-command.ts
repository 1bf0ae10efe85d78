import { type ChildProcess, spawnSync } from 'node:child_process';

/**
 * Signals a command. Windows cannot send a signal, and would end only the cmd.exe that runs a command such as npm, so
 * there this kills the command and its descendants at once.
 */
export function signalCommand(child: ChildProcess, signal: NodeJS.Signals): void {
  if (process.platform === 'win32' && child.pid !== undefined && child.exitCode === null && !child.killed)
    spawnSync('taskkill', ['/pid', String(child.pid), '/t', '/f'], { stdio: 'ignore' });
  child.kill(signal);
}
