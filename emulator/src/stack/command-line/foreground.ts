/**
 * Runs a stack in a terminal until a signal arrives or the user's command exits. The stack's child processes exit when
 * this process does, so even an immediate exit leaves none running.
 */
import { type UserCommand, runUserCommand } from './user-command.ts';
import { onOrphaned } from '../../lifecycle/orphan.ts';

export type StartedStack = Readonly<{
  /** Environment variables to add when running the user's command. */
  environment: Readonly<Record<string, string>>;
  /** The shutdown steps, which run in order. If a step throws, the later steps still run. */
  shutdown: readonly (() => unknown)[];
  /** Called if the command exits by itself. */
  onCommandExit?(code: number): void;
}>;

type StopReason = Readonly<{ signal?: NodeJS.Signals | undefined; problem?: string | undefined }>;

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
const EXIT_INTERRUPTED = 130;
/**
 * A signal within this time of the first signal is treated as the same Ctrl-C. One key press can arrive twice, because
 * the terminal sends it to every process and npm also forwards it.
 */
const DUPLICATE_SIGNAL_WINDOW_MS = 500;

/**
 * Resolves to the command's exit code, or to 0 without a command. Rejects if `startStack` rejects. A signal during the start,
 * or a second signal, exits the process at once.
 */
export async function runInForeground(
  startStack: () => Promise<StartedStack>,
  command: readonly string[],
): Promise<number> {
  const stopRequest = Promise.withResolvers<StopReason>();
  let isReady = false;
  let stoppingSinceMs: number | undefined;
  const handleInterrupt = (signal?: NodeJS.Signals): void => {
    if (!isReady) process.exit(EXIT_INTERRUPTED);
    stoppingSinceMs ??= performance.now();
    if (performance.now() - stoppingSinceMs > DUPLICATE_SIGNAL_WINDOW_MS) process.exit(EXIT_INTERRUPTED);
    stopRequest.resolve({ signal });
  };
  for (const signal of STOP_SIGNALS) process.on(signal, handleInterrupt);
  onOrphaned(handleInterrupt);

  const startedStack = await startStack();
  isReady = true;
  let userCommand: UserCommand | undefined;
  if (command.length > 0) {
    userCommand = runUserCommand(command, startedStack.environment, (code, problem) => {
      if (stoppingSinceMs === undefined && problem === undefined && code !== EXIT_INTERRUPTED)
        startedStack.onCommandExit?.(code);
      stopRequest.resolve({ problem });
    });
  }

  const { signal, problem } = await stopRequest.promise;
  stoppingSinceMs ??= performance.now();
  // On Ctrl-C in a terminal, the command has already received SIGINT, so it needs no further signal.
  const code = (await userCommand?.end(signal === 'SIGINT' && process.stdin.isTTY)) ?? 0;
  const problems = [
    ...(problem === undefined ? [] : [problem]),
    ...(await runShutdownSteps(startedStack.shutdown)),
  ];
  for (const each of problems) process.stderr.write(`error: ${each}\n`);
  return problems.length > 0 ? code || 1 : code;
}

/** Runs every step, even if some fail, and returns the error messages. */
async function runShutdownSteps(steps: StartedStack['shutdown']): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const step of steps) {
    try {
      await step();
    } catch (error) {
      problems.push(error instanceof Error ? error.message : String(error));
    }
  }
  return problems;
}

/** Adds advice on how to fix a "port in use" error to its message. Returns any other error unchanged. */
export function explainBusyPort(error: unknown): unknown {
  if (!(error instanceof Error) || (error.cause as NodeJS.ErrnoException | undefined)?.code !== 'EADDRINUSE')
    return error;
  return new Error(`${error.message}. Stop that process, or choose other ports with --port-base.`, {
    cause: error,
  });
}
