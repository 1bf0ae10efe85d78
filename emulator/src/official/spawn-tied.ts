/**
 * Starts a program that exits with this process. On Linux, `setpriv` makes the kernel kill the program when its parent
 * dies. That covers the case in which the parent and the guard are killed together.
 *
 * The kernel treats the starting thread as the parent, so a program started in a worker ends with that worker.
 */
import { type ChildProcessByStdio, spawn, spawnSync } from 'node:child_process';
import type { Readable } from 'node:stream';
import { type Guard, startOrphanGuard } from './guard.ts';

export type TiedProcess = Readonly<{
  child: ChildProcessByStdio<null, Readable, Readable>;
  guard: Guard | undefined;
}>;

/**
 * Runs the command only if the parent is still alive. If the parent exited before the death signal was requested, the
 * signal would never arrive.
 */
const EXEC_IF_PARENT_ALIVE = `[ "$PPID" = "$0" ] && exec "$@"`;

/**
 * Spawns the command with empty standard input. Ctrl-C in the terminal does not reach it, so the parent must stop it.
 */
export function spawnTied(
  command: string,
  args: readonly string[],
  useParentDeathSignal = supportsParentDeathSignal(),
): TiedProcess {
  const commandLine = [command, ...args];
  const [executable = command, ...spawnArgs] = useParentDeathSignal
    ? [
        'setpriv',
        '--pdeathsig',
        'KILL',
        '--',
        '/bin/sh',
        '-c',
        EXEC_IF_PARENT_ALIVE,
        String(process.pid),
        ...commandLine,
      ]
    : commandLine;
  const child = spawn(executable, spawnArgs, {
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: process.platform !== 'win32',
  });
  if (child.pid === undefined) return { child, guard: undefined };
  const childGuard = startOrphanGuard(child.pid);
  child.once('exit', childGuard.dismiss);
  void childGuard.gone.then(() => child.kill('SIGKILL'));
  return { child, guard: childGuard };
}

/** Whether `setpriv` is installed and supports `--pdeathsig`. */
export function supportsParentDeathSignal(): boolean {
  return (
    process.platform === 'linux' &&
    spawnSync('setpriv', ['--pdeathsig', 'KILL', '--', 'true'], { stdio: 'ignore' }).status === 0
  );
}
