/**
 * Runs the user's command with the stack's environment variables, in the same terminal. The stack stops when the
 * command exits, and the command is stopped when the stack stops. If the stack is killed with SIGKILL, the command
 * keeps running.
 */
import { constants } from 'node:os';
import { spawn } from 'cross-spawn';
import { signalCommand } from '../../lifecycle/signal-command.ts';

export type UserCommand = Readonly<{
  /**
   * Sends SIGTERM, unless `wasSignalled` says that the command already got a signal, and SIGKILL after 30 s. Resolves to the
   * command's exit code.
   */
  end(wasSignalled: boolean): Promise<number>;
}>;

const SIGKILL_DELAY_MS = 30_000;
/** Exit codes as in a shell: 127 if the command cannot be run, and 128 plus the signal number if a signal killed it. */
const EXIT_NOT_RUNNABLE = 127;
const EXIT_SIGNAL_BASE = 128;

/** `onEnd` receives the exit code, and an error message if the command could not be run. */
export function runUserCommand(
  [file = '', ...args]: readonly string[],
  environment: Readonly<Record<string, string>>,
  onEnd: (code: number, problem?: string) => void,
): UserCommand {
  const childProcess = spawn(file, args, { stdio: 'inherit', env: { ...process.env, ...environment } });
  // Kill the command when this process exits, because a second Ctrl-C exits without waiting for the command.
  process.once('exit', () => signalCommand(childProcess, 'SIGKILL'));
  const exitCodePromise = new Promise<number>((resolve) => {
    const reportExit = (code: number, problem?: string): void => {
      resolve(code);
      onEnd(code, problem);
    };
    childProcess.once('error', (error) =>
      reportExit(EXIT_NOT_RUNNABLE, `${file} cannot be run: ${error.message}`),
    );
    childProcess.once('exit', (code, signal) =>
      reportExit(code ?? EXIT_SIGNAL_BASE + constants.signals[signal ?? 'SIGTERM']),
    );
  });
  return {
    async end(wasSignalled) {
      if (!wasSignalled) signalCommand(childProcess, 'SIGTERM');
      const killTimer = setTimeout(() => signalCommand(childProcess, 'SIGKILL'), SIGKILL_DELAY_MS);
      const code = await exitCodePromise;
      clearTimeout(killTimer);
      return code;
    },
  };
}
