/**
 * Runs the user's command with the stack's environment variables, in the same terminal. If either one stops, so does
 * the other. After a SIGKILL of the stack, the command keeps running.
 */
import { spawn } from 'node:child_process';
import { constants } from 'node:os';

export type Beside = Readonly<{
  /**
   * Sends SIGTERM, unless `knows` says that the command already got a signal, and SIGKILL after 30 s. Resolves to the
   * command's exit code.
   */
  end(knows: boolean): Promise<number>;
}>;

const GRACE_MS = 30_000;
/** The shell's exit code for a command that cannot be run, and its base code for a command that a signal killed. */
const NOT_RUN = 127;
const SIGNALLED = 128;

/** `onEnd` receives the exit code, and an error message if the command could not be run. */
export function beside(
  [file = '', ...args]: readonly string[],
  environment: Readonly<Record<string, string>>,
  onEnd: (code: number, problem?: string) => void,
): Beside {
  const started = spawn(file, args, { stdio: 'inherit', env: { ...process.env, ...environment } });
  // A second Ctrl-C exits this process without waiting for the command.
  process.once('exit', () => started.kill('SIGKILL'));
  const gone = new Promise<number>((resolve) => {
    const ended = (code: number, problem?: string): void => {
      resolve(code);
      onEnd(code, problem);
    };
    started.once('error', (error) => ended(NOT_RUN, `${file} cannot be run: ${error.message}`));
    started.once('exit', (code, signal) => ended(code ?? SIGNALLED + constants.signals[signal ?? 'SIGTERM']));
  });
  return {
    async end(knows) {
      if (!knows) started.kill('SIGTERM');
      const late = setTimeout(() => started.kill('SIGKILL'), GRACE_MS);
      const code = await gone;
      clearTimeout(late);
      return code;
    },
  };
}
