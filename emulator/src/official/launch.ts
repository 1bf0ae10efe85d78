/**
 * Starts one of Google's emulators and waits until it logs that it is ready and responds to a call. Both checks are
 * needed: if another process has the port, that process responds while the Pub/Sub emulator keeps running.
 *
 * The emulator's output is always read, because a full pipe would block it. No process remains after a failed start
 * (see lifecycle/spawn-tied.ts).
 */
import { createInterface } from 'node:readline';
import { setTimeout as wait } from 'node:timers/promises';
import { spawnTied } from '../lifecycle/spawn-tied.ts';

export type LaunchOptions = Readonly<{
  title: string;
  command: string;
  args: readonly string[];
  port: number;
  /** Matches the log line that the emulator prints when it is listening. */
  readyLine: RegExp;
  /** Checks whether the emulator responds to a call on its port. */
  answers: () => Promise<boolean>;
  log: (line: string) => void;
  /** The startup timeout, in real time. */
  limitMs?: number;
  /** Schedules `onTimeout` for the timeout and returns a function that cancels it. Default: `setTimeout`. */
  timer?: (milliseconds: number, onTimeout: () => void) => () => void;
  /** Whether the Linux kernel kills the emulator when this process exits. Default: true if supported. */
  kernel?: boolean;
}>;

export type LaunchedProcess = Readonly<{
  pid: number | undefined;
  /** The PID of the guard, which kills the emulator when this process exits. Undefined on Windows. */
  guardPid: number | undefined;
  /** Sends SIGTERM, then SIGKILL after three seconds. Resolves when the process has exited. Safe to call again. */
  close(): Promise<void>;
}>;

/** Another process is using the port. */
export class PortInUseError extends Error {
  override readonly name = 'PortInUseError';
  readonly code = 'EADDRINUSE';

  constructor(title: string, port: number) {
    super(`${title} cannot listen on 127.0.0.1:${port}: the port is in use by another process`);
  }
}

/** Ten times the cold start time on a slow, loaded two-core machine, rounded up. */
const STARTUP_TIMEOUT_MS = 180_000;
const SIGKILL_DELAY_MS = 3_000;
const POLL_INTERVAL_MS = 10;
const MAX_RECENT_LINES = 20;
const PORT_IN_USE_PATTERN = /BindException|Address already in use/;
const JAVA_TOO_OLD_PATTERN = /UnsupportedClassVersionError/;

/** Rejects with PortInUseError, or with a one-line error that ends with the emulator's last output lines. */
export async function launch(options: LaunchOptions): Promise<LaunchedProcess> {
  const { title, command, args, port, readyLine, answers, log } = options;
  const { limitMs = STARTUP_TIMEOUT_MS, timer = startTimeout } = options;
  const { child, guard } = spawnTied(command, args, options.kernel);
  const readyLogged = Promise.withResolvers<void>();
  const startupFailure = Promise.withResolvers<never>();
  // Prevents an unhandled rejection after startup, when nothing awaits this promise.
  startupFailure.promise.catch(() => undefined);
  let recentLines: readonly string[] = [];
  let state: 'starting' | 'running' | 'ended' = 'starting';
  const failStartup = (problem: string): void =>
    startupFailure.reject(
      new Error(`${title} ${problem}: ${recentLines.slice(-6).join(' | ') || 'no output'}`),
    );

  const handleLine = (line: string): void => {
    if (line.trim() === '') return;
    recentLines = [...recentLines.slice(1 - MAX_RECENT_LINES), line.trim()];
    log(line);
    if (state !== 'starting') return;
    if (readyLine.test(line)) readyLogged.resolve();
    if (PORT_IN_USE_PATTERN.test(line)) startupFailure.reject(new PortInUseError(title, port));
    if (JAVA_TOO_OLD_PATTERN.test(line)) failStartup('needs a newer Java');
  };
  for (const input of [child.stdout, child.stderr]) createInterface({ input }).on('line', handleLine);

  const childExited = new Promise<void>((resolve) => {
    child.once('error', (error) => {
      startupFailure.reject(new Error(`${title} cannot be started with ${command}: ${error.message}`));
      resolve();
    });
    // Use `close` instead of `exit`, because `close` fires after the last output has been read.
    child.once('close', (code, signal) => {
      const exitReason = signal ?? `exit code ${code}`;
      failStartup(`exited before it was ready (${exitReason})`);
      if (state === 'running') log(`${title} exited unexpectedly (${exitReason})`);
      state = 'ended';
      resolve();
    });
  });
  const stopProcess = async (signal: NodeJS.Signals): Promise<void> => {
    state = 'ended';
    child.kill(signal);
    const killTimer = setTimeout(() => child.kill('SIGKILL'), SIGKILL_DELAY_MS);
    await Promise.all([childExited, guard?.gone]);
    clearTimeout(killTimer);
  };
  const cancelTimeout = timer(limitMs, () => failStartup(`was not ready within ${limitMs / 1_000} s`));
  try {
    const emulatorReady = readyLogged.promise.then(() =>
      waitUntilResponding(answers, () => state === 'ended'),
    );
    await Promise.race([emulatorReady, startupFailure.promise]);
  } catch (error) {
    await stopProcess('SIGKILL');
    throw error;
  } finally {
    cancelTimeout();
  }
  state = 'running';
  return { pid: child.pid, guardPid: guard?.pid, close: () => stopProcess('SIGTERM') };
}

function startTimeout(milliseconds: number, onTimeout: () => void): () => void {
  const timer = setTimeout(onTimeout, milliseconds);
  return () => clearTimeout(timer);
}

async function waitUntilResponding(
  isResponding: () => Promise<boolean>,
  hasEnded: () => boolean,
): Promise<void> {
  while (!hasEnded() && !(await isResponding())) await wait(POLL_INTERVAL_MS);
}
