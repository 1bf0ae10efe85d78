/** Helpers for child processes that a test starts and kills. */
import { type ChildProcess, spawn, type SpawnOptionsWithoutStdio } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Add this to an environment that does not inherit `process.env`. It halves the time to import the library. */
export const COMPILE_CACHE = {
  NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] ?? join(tmpdir(), 'node-compile-cache'),
};

/** The command that runs a TypeScript file with the workspaces' sources. */
export const NODE: readonly string[] = [process.execPath, '--conditions=source'];

export type Program = Readonly<{
  child: ChildProcess;
  /** The lines of standard output so far. */
  lines(): readonly string[];
  stderr(): string;
  /** Resolves with the exit code or the signal. */
  ended: Promise<number | string>;
}>;

/** Starts a command and collects its output. The caller must end it. */
export function startProgram(
  [command = '', ...args]: readonly string[],
  options: SpawnOptionsWithoutStdio = {},
): Program {
  const child = spawn(command, args, options);
  const output = { stdout: '', stderr: '' };
  for (const stream of ['stdout', 'stderr'] as const) {
    child[stream].setEncoding('utf8').on('data', (text: string) => (output[stream] += text));
  }
  return {
    child,
    lines: () => output.stdout.split('\n').slice(0, -1),
    stderr: () => output.stderr,
    ended: once(child, 'close').then(([code, signal]) => (code ?? signal) as number | string),
  };
}

export const hasEnded = (child: ChildProcess): boolean =>
  child.exitCode !== null || child.signalCode !== null;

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
  if (hasEnded(child)) return;
  const exited = once(child, 'exit');
  child.kill('SIGKILL');
  await exited;
}
