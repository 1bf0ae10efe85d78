/**
 * Starts a program that exits with this process. A guard process (see guard.ts) kills the program when this process
 * ends. On Linux, `setpriv` also makes the kernel kill it, in case the guard is killed at the same time.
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
 * A shell script that runs the command only if its parent process is still alive. If the parent exited before `setpriv`
 * requested a signal on the parent's death, that signal would never arrive.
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
