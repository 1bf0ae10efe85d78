/**
 * Runs the user's command with the stack's environment variables, in the same terminal. If either one stops, so does
 * the other. After a SIGKILL of the stack, the command keeps running.
 */
import { spawn } from 'node:child_process';
import { constants } from 'node:os';

export type UserCommand = Readonly<{
  /**
   * Sends SIGTERM, unless `wasSignalled` says that the command already got a signal, and SIGKILL after 30 s. Resolves to the
   * command's exit code.
   */
  end(wasSignalled: boolean): Promise<number>;
}>;

const SIGKILL_DELAY_MS = 30_000;
/** The shell's exit code for a command that cannot be run, and its base code for a command that a signal killed. */
const EXIT_NOT_RUNNABLE = 127;
const EXIT_SIGNAL_BASE = 128;

/** `onEnd` receives the exit code, and an error message if the command could not be run. */
export function runUserCommand(
  [file = '', ...args]: readonly string[],
  environment: Readonly<Record<string, string>>,
  onEnd: (code: number, problem?: string) => void,
): UserCommand {
  const childProcess = spawn(file, args, { stdio: 'inherit', env: { ...process.env, ...environment } });
  // A second Ctrl-C exits this process without waiting for the command.
  process.once('exit', () => childProcess.kill('SIGKILL'));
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
      if (!wasSignalled) childProcess.kill('SIGTERM');
      const killTimer = setTimeout(() => childProcess.kill('SIGKILL'), SIGKILL_DELAY_MS);
      const code = await exitCodePromise;
      clearTimeout(killTimer);
      return code;
    },
  };
}
