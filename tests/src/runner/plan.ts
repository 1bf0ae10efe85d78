/** Turns a job into tasks. A task is one test process with its environment, timeout and queue. */
import type { Job } from './jobs.ts';
import { apart, type Unit, units } from './units.ts';

export type Task = Readonly<{
  job: string;
  unit: Unit;
  env: NodeJS.ProcessEnv;
  /** The timeout for one test. */
  timeoutMs: number;
  processTimeoutMs: number;
  queue: 'system' | 'background' | 'exclusive';
}>;

/** The part of a job that a run selected. */
export type Selected = Readonly<{ name: string; job: Job; files: readonly string[] }>;

/**
 * These only stop hangs. `test` exceeds the time that the `until` helper waits on a busy machine. The gate's limits are
 * short enough that it still reports a hang. In a release run, a check of many deployments gets a fraction of a core.
 */
const TIMEOUTS_MS = {
  gate: { test: 300_000, longTest: 1_200_000, process: 1_500_000 },
  release: { test: 300_000, longTest: 3_600_000, process: 4_200_000 },
  full: { test: 7_200_000, longTest: 7_200_000, process: 43_200_000 },
} as const;
/** The runner's own test sets it. */
const PROCESS_TIMEOUT_MS = process.env['TEST_PROCESS_TIMEOUT_MS'];

export function planTasks(
  root: string,
  { name, job, files }: Selected,
  env: NodeJS.ProcessEnv,
  run: keyof typeof TIMEOUTS_MS,
): readonly Task[] {
  const timeouts = TIMEOUTS_MS[name === 'quick' && run === 'release' ? 'gate' : run];
  const toTask = (unit: Unit, isLong: boolean): Task => ({
    job: name,
    unit,
    env,
    timeoutMs: isLong ? timeouts.longTest : timeouts.test,
    processTimeoutMs: Number(PROCESS_TIMEOUT_MS ?? timeouts.process),
    queue: job.schedule ?? (unit.kind === 'children' ? 'system' : 'background'),
  });
  const { checks = [], tests = [] } = Object.groupBy(files, (file) =>
    file.endsWith('.check.ts') ? 'checks' : 'tests',
  );
  const single = { kind: 'children', isShared: false } as const;
  const grouped = units(root, tests);
  return [
    ...(job.commands ?? []).map((command) => toTask({ ...single, files: [command], isCommand: true }, true)),
    ...checks.map((file) => toTask({ ...single, files: [file] }, true)),
    ...(job.long ? grouped.flatMap(apart) : grouped).map((unit) => toTask(unit, job.long === true)),
  ];
}
