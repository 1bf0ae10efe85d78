/**
 * Supervises a child process of the stack: starts it, waits until it is ready, restarts it after a crash and stops it.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { connect } from 'node:net';
import { extname } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { PROGRAM_FLAGS } from '../assets.ts';

export type ChildOptions = Readonly<{
  name: string;
  /** The arguments that follow Node's own flags. */
  args: readonly string[];
  env: Readonly<Record<string, string>>;
  port: number;
  log: (line: string) => void;
  /** The startup limits. Default: 60 s without progress and ten minutes in total. */
  limits?: Readonly<{
    /** The maximum time during startup without loading a module or writing output. */
    silenceMs: number;
    /** The maximum time until the process listens, even if it makes progress. */
    totalMs: number;
  }>;
  /** The clock that measures the limits, in milliseconds. Default: the machine's monotonic clock. */
  clock?: Readonly<{ now(): number; pause(milliseconds: number): Promise<unknown> }>;
}>;

export type Child = Readonly<{
  /**
   * Resolves when the process is listening. It keeps waiting while the process makes progress, because a busy machine
   * can take minutes. If the process exits or stalls, it rejects with the last lines of output.
   */
  start(): Promise<void>;
  /** Sends SIGKILL to simulate a crash, and resolves when the process has exited. The process is not restarted. */
  kill(): Promise<void>;
  /** Sends SIGTERM, then SIGKILL after three seconds. */
  stop(): Promise<void>;
  /**
   * Whether the process has no unfinished request, counting requests whose sender has disconnected. True if the process
   * is not running.
   */
  isIdle(): Promise<boolean>;
}>;

/** Preload this with `node --import` to make a program behave like the stack's own processes. */
export const PROGRAM_PRELOAD = fileURLToPath(
  new URL(`./child-preload${extname(fileURLToPath(import.meta.url))}`, import.meta.url),
);
/**
 * V8 sizes the young generation by the machine's memory. A limit of 16 MB keeps garbage collection pauses as short as
 * on a deployed instance.
 */
const FLAGS = [...PROGRAM_FLAGS, '--max-semi-space-size=16', '--import', PROGRAM_PRELOAD];
const LIMITS: Required<ChildOptions>['limits'] = { silenceMs: 60_000, totalMs: 600_000 };
const CLOCK: Required<ChildOptions>['clock'] = { now: () => performance.now(), pause: (ms) => wait(ms) };
const LOOK_EVERY_MS = 25;
const GRACE_MS = 3_000;
const RESTART_MS = 500;
/**
 * A child leaves the terminal's process group between fork and exec, so a Ctrl-C meant for the stack can kill it just
 * before that. A child that SIGINT kills during startup is relaunched up to this many times.
 */
const RELAUNCHES = 3;
/** The maximum wait for an exited child's remaining output, because another process may keep its pipes open. */
const LAST_WORDS_MS = 5_000;
/** A process that does not respond within this time counts as busy. */
const ANSWER_MS = 1_000;
/** The environment variables that a child inherits. None of them can point it at a real project. */
const INHERITED = ['PATH', 'HOME', 'TZ', 'LANG', 'TMPDIR', 'NODE_COMPILE_CACHE'];

export function child({ name, args, env, port, log, limits = LIMITS, clock = CLOCK }: ChildOptions): Child {
  let running: ChildProcess | undefined;
  /** Resolves when all output of the most recently started process has been read. */
  let silent: Promise<unknown> = Promise.resolve();
  let wanted = false;
  let lines: string[] = [];
  /** A progress counter: the number of loading reports and output lines. */
  let steps = 0;

  const launch = (): ChildProcess => {
    const inherited = INHERITED.flatMap((key) =>
      process.env[key] === undefined ? [] : [[key, process.env[key]]],
    );
    const started = spawn(process.execPath, [...FLAGS, ...args], {
      env: { ...Object.fromEntries(inherited), ...env },
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      // Keep Ctrl-C from reaching the child. The stack stops its children itself, and would otherwise see them exit
      // unexpectedly.
      detached: true,
    });
    lines = [];
    const keep = (line: string): void => {
      lines = [...lines.slice(-19), line];
      steps += 1;
      log(`[${name}] ${line}`);
    };
    started.on('message', (message) => {
      if (message === 'loading') steps += 1;
    });
    for (const stream of [started.stdout, started.stderr]) readLines(stream, keep);
    silent = new Promise((resolve) => started.once('close', resolve));
    started.once('exit', (code, signal) => {
      if (running === started) running = undefined;
      if (!wanted) return;
      log(`[${name}] exited unexpectedly (${signal ?? `exit code ${code}`}) and is restarting`);
      setTimeout(() => {
        if (wanted && running === undefined) running = launch();
      }, RESTART_MS);
    });
    return started;
  };
  const end = async (signal: NodeJS.Signals): Promise<void> => {
    wanted = false;
    const ending = running;
    if (ending === undefined || ending.exitCode !== null || ending.signalCode !== null) return;
    const gone = new Promise((resolve) => ending.once('exit', resolve));
    ending.kill(signal);
    const late = setTimeout(() => ending.kill('SIGKILL'), GRACE_MS);
    await gone;
    clearTimeout(late);
  };

  return {
    async start() {
      let started = running ?? launch();
      running = started;
      let relaunches = 0;
      let [seen, silentMs, totalMs] = [steps, 0, 0];
      for (let last = clock.now(); silentMs < limits.silenceMs && totalMs < limits.totalMs; ) {
        if (started.signalCode === 'SIGINT' && relaunches < RELAUNCHES) {
          relaunches += 1;
          started = launch();
          running = started;
        }
        if (started.exitCode !== null || started.signalCode !== null) {
          await Promise.race([silent, wait(LAST_WORDS_MS, undefined, { ref: false })]);
          const how =
            started.signalCode === null ? `exit code ${started.exitCode}` : `ended by ${started.signalCode}`;
          throw new Error(`${name} did not start (${how}): ${lastWords(lines)}`);
        }
        if (await listens(port)) {
          wanted = true;
          return;
        }
        await clock.pause(LOOK_EVERY_MS);
        const now = clock.now();
        // Cap the elapsed time, so that a suspended machine does not count against the child.
        const passedMs = Math.min(now - last, 10 * LOOK_EVERY_MS);
        last = now;
        totalMs += passedMs;
        silentMs = steps === seen ? silentMs + passedMs : 0;
        seen = steps;
      }
      await end('SIGKILL');
      const why =
        silentMs < limits.silenceMs
          ? ` within ${limits.totalMs / 1_000} s`
          : `: it reported nothing for ${limits.silenceMs / 1_000} s`;
      throw new Error(`${name} did not listen on port ${port}${why}: ${lastWords(lines)}`);
    },
    kill: () => end('SIGKILL'),
    stop: () => end('SIGTERM'),
    isIdle: async () => running === undefined || (await inFlight(running)) === 0,
  };
}

/** Asks the process for its number of unfinished requests, which child-preload.ts counts. */
function inFlight(asked: ChildProcess): Promise<number> {
  return new Promise((resolve) => {
    const answer = (count: number): void => {
      clearTimeout(late);
      asked.off('message', counted).off('exit', gone);
      resolve(count);
    };
    const counted = (message: unknown): void => {
      if (typeof message === 'number') answer(message);
    };
    const gone = (): void => answer(0);
    const late = setTimeout(() => answer(Number.NaN), ANSWER_MS);
    asked.on('message', counted).once('exit', gone);
    // Sending fails if the process has just exited. The exit listener resolves the promise in that case.
    asked.send('inFlight', () => undefined);
  });
}

const lastWords = (lines: readonly string[]): string => lines.slice(-6).join(' | ') || 'no output';

function readLines(stream: NodeJS.ReadableStream | null, onLine: (line: string) => void): void {
  let rest = '';
  stream?.setEncoding('utf8').on('data', (chunk: string) => {
    const parts = (rest + chunk).split('\n');
    rest = parts.pop() ?? '';
    for (const part of parts) if (part.trim() !== '') onLine(part);
  });
}

/**
 * Whether a local port accepts connections. Returns false if the connection is neither accepted nor refused within two
 * seconds.
 */
export function listens(port: number, host = '127.0.0.1', timeoutMs = 2_000): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ port, host, timeout: timeoutMs });
    const answer = (yes: boolean) => (): void => {
      socket.destroy();
      resolve(yes);
    };
    socket.once('connect', answer(true)).once('error', answer(false));
    // After a stall, the timeout fires before the socket's pending events. Wait for those, which arrive in the same
    // turn.
    socket.once('timeout', () => setImmediate(answer(false)));
  });
}
