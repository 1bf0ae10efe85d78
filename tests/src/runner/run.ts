/**
 * Runs groups of test files ("units") concurrently, each in its own process with node:test's `run()`. A unit's events
 * are forwarded when it ends, so that the output of two units never interleaves.
 */
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from 'node:test';
import { fileURLToPath } from 'node:url';
import type { Unit } from './units.ts';
import { MARK } from './leaks.ts';
import type { Task } from './plan.ts';
import { USAGE } from './usage.ts';

/** The part of node:test's events that is read here. */
export type TestEvent = Readonly<{
  type: string;
  data: Readonly<{
    name?: string;
    nesting?: number;
    file?: string;
    message?: string;
    skip?: string | boolean;
    todo?: string | boolean;
    success?: boolean;
    details?: Readonly<{ duration_ms: number; type?: string; error?: Readonly<{ failureType?: string }> }>;
    counts?: Readonly<Record<string, number>>;
  }>;
}>;

export type Ran = Readonly<{ unit: Unit; events: readonly TestEvent[]; seconds: number; cpuSeconds: number }>;

export type Running = Readonly<{
  root: string;
  /** The `system` and `background` queues each run this many test processes at once. */
  cores: number;
  /**
   * The prefix of an environment variable's value in each test process. The leak check uses it to find processes that
   * this run started.
   */
  mark: string;
  ended(task: Task, ran: Ran): void;
}>;

const TOGETHER = fileURLToPath(new URL('./together.ts', import.meta.url));
const COMMAND = fileURLToPath(new URL('./command.ts', import.meta.url));
const USAGE_FILE = new URL('./usage.ts', import.meta.url).href;
const CONTEXT_FILE = new URL('./test-context.ts', import.meta.url).href;

export async function runTasks(tasks: readonly Task[], running: Running): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'suite-'));
  const queueOf = (name: Task['queue']): Iterable<Task> =>
    tasks.filter(({ queue }) => queue === name).values();
  const [system, background] = [queueOf('system'), queueOf('background')];
  const work = async (...queues: readonly Iterable<Task>[]): Promise<void> => {
    for (const queue of queues)
      for (const task of queue) running.ended(task, await runTask(task, running, folder));
  };
  try {
    await Promise.all(
      Array.from({ length: running.cores }).flatMap(() => [work(system, background), work(background)]),
    );
    await work(queueOf('exclusive'));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function programOf(unit: Unit, root: string): Readonly<{ files: string[]; argv: string[] }> {
  if (unit.isCommand) return { files: [COMMAND], argv: [...unit.files] };
  const files = unit.files.map((file) => join(root, file));
  return unit.isShared ? { files: [TOGETHER], argv: [unit.kind, ...files] } : { files, argv: [] };
}

async function runTask(task: Task, running: Running, folder: string): Promise<Ran> {
  const { unit, env, timeoutMs, processTimeoutMs } = task;
  const usage = join(folder, randomUUID());
  const started = performance.now();
  // The option `timeout` applies only to single tests, so it would not end a process that stays alive after its tests.
  const deadline = new AbortController();
  const reason = `The process of ${unit.files.join(', ')} did not exit within ${processTimeoutMs / 1_000} s.`;
  const timer = setTimeout(() => deadline.abort(new Error(reason)), processTimeoutMs);
  const stream = run({
    cwd: running.root,
    ...programOf(unit, running.root),
    execArgv: [`--test-timeout=${timeoutMs}`, '--import', USAGE_FILE, '--import', CONTEXT_FILE],
    env: {
      ...process.env,
      ...env,
      // Test processes can share files in this folder, which is deleted after the run.
      TEST_RUN_FOLDER: folder,
      [USAGE]: usage,
      [MARK]: `${running.mark}${unit.files.join(' ')}`,
    },
    signal: deadline.signal,
  });
  const events: TestEvent[] = [];
  for await (const event of stream as AsyncIterable<TestEvent>) events.push(event);
  clearTimeout(timer);
  return { unit, events, seconds: (performance.now() - started) / 1_000, cpuSeconds: readUsage(usage) };
}

function readUsage(file: string): number {
  try {
    return Number(readFileSync(file, 'utf8'));
  } catch {
    // The process was killed before it wrote its CPU usage.
    return 0;
  }
}
