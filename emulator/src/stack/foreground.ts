/**
 * Runs a stack in a terminal until a signal arrives or the user's command exits. The stack's programs exit when this
 * process does, so an immediate exit leaves no process behind either.
 */
import { type Beside, beside } from './beside.ts';
import { onOrphaned } from './orphan.ts';

export type Started = Readonly<{
  /** Added to the command's environment. */
  environment: Readonly<Record<string, string>>;
  /** Run in order at the end. A step that throws does not prevent the later steps. */
  shutdown: readonly (() => unknown)[];
  /** Called if the command exits by itself. */
  onCommandExit?(code: number): void;
}>;

type Ending = Readonly<{ signal?: NodeJS.Signals | undefined; problem?: string | undefined }>;

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
const INTERRUPTED = 130;
/** npm forwards a Ctrl-C that the terminal has already sent to every process. That is not a second Ctrl-C. */
const SAME_SIGNAL_MS = 500;

/**
 * Resolves to the command's exit code, or to 0 without a command. Rejects if `start` rejects. A signal during the start,
 * or a second signal, exits the process at once.
 */
export async function runInForeground(
  start: () => Promise<Started>,
  command: readonly string[],
): Promise<number> {
  const ending = Promise.withResolvers<Ending>();
  let isReady = false;
  let stoppingSinceMs: number | undefined;
  const interrupt = (signal?: NodeJS.Signals): void => {
    if (!isReady) process.exit(INTERRUPTED);
    stoppingSinceMs ??= performance.now();
    if (performance.now() - stoppingSinceMs > SAME_SIGNAL_MS) process.exit(INTERRUPTED);
    ending.resolve({ signal });
  };
  for (const signal of SIGNALS) process.on(signal, interrupt);
  onOrphaned(interrupt);

  const started = await start();
  isReady = true;
  let running: Beside | undefined;
  if (command.length > 0) {
    running = beside(command, started.environment, (code, problem) => {
      if (stoppingSinceMs === undefined && problem === undefined && code !== INTERRUPTED)
        started.onCommandExit?.(code);
      ending.resolve({ problem });
    });
  }

  const { signal, problem } = await ending.promise;
  stoppingSinceMs ??= performance.now();
  // A terminal sends Ctrl-C to the command too.
  const code = (await running?.end(signal === 'SIGINT' && process.stdin.isTTY)) ?? 0;
  const problems = [...(problem === undefined ? [] : [problem]), ...(await attemptAll(started.shutdown))];
  for (const each of problems) process.stderr.write(`error: ${each}\n`);
  return problems.length > 0 ? code || 1 : code;
}

/** Runs every step, even if some fail, and returns the error messages. */
async function attemptAll(steps: Started['shutdown']): Promise<readonly string[]> {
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

/** Adds the remedy to the error for a busy port. Returns any other error unchanged. */
export function explainBusyPort(error: unknown): unknown {
  if (!(error instanceof Error) || (error.cause as NodeJS.ErrnoException | undefined)?.code !== 'EADDRINUSE')
    return error;
  return new Error(`${error.message}. Stop that process, or choose other ports with --port-base.`, {
    cause: error,
  });
}
