/**
 * Checks invariants over random fault schedules. A failure reports its seed and the smallest failing schedule that
 * fast-check found.
 *
 * The schedules can run in worker threads. In the main thread, node:test tracks every promise, which takes longer than
 * running the schedules.
 */
import { parentPort, Worker, workerData } from 'node:worker_threads';
import fc from 'fast-check';
import { newTally } from './places.ts';

/** The same `seed` generates the same schedules. */
export type Runs = Readonly<{ seed: number; numRuns: number }>;

type Violation<Invariant extends string = string> = Readonly<{ invariant: Invariant; text: string }>;

export type Searched = Readonly<{
  /** A readable description of the violated invariant. */
  failure?: string;
  /** The number of process crashes at each crash point. */
  deaths: Readonly<Record<string, number>>;
}>;

/** Runs one schedule, reports each crash to `died`, and returns the violated invariants. */
export type Play<Schedule> = (
  schedule: Schedule,
  died: (place: string) => void,
) => Promise<readonly Violation[]>;

export async function search<Schedule>(
  schedules: fc.Arbitrary<Schedule>,
  play: Play<Schedule>,
  { seed, numRuns }: Runs,
): Promise<Searched> {
  const tally = newTally();
  const property = fc.asyncProperty(schedules, async (schedule) => {
    const violations = await play(schedule, tally.add);
    if (violations.length > 0)
      throw new Error(violations.map(({ invariant, text }) => `${invariant}: ${text}`).join('\n'));
  });
  const details = await fc.check(property, { seed, numRuns });
  const deaths = Object.fromEntries(tally.places().map((place) => [place, tally.of(place)]));
  if (!details.failed) return { deaths };
  return { deaths, failure: `${fc.defaultReportMessage(details)}\n\n${String(details.errorInstance)}` };
}

/**
 * Splits the task's schedules between two threads. The second thread uses the next seed. The first failure stops both
 * threads, so the crash counts are complete only if nothing failed. `module` is the URL of a module that calls
 * `asThread`.
 */
export async function searchInThreads<Task extends Runs>(module: string, task: Task): Promise<Searched> {
  const half = Math.ceil(task.numRuns / 2);
  const threads = [
    inThread(module, { ...task, numRuns: half }),
    inThread(module, { ...task, seed: task.seed + 1, numRuns: task.numRuns - half }),
  ];
  const found = await Promise.all(
    threads.map(async ({ searched }) => {
      const one = await searched;
      if (one.failure !== undefined) for (const { stop } of threads) stop();
      return one;
    }),
  );
  const deaths: Record<string, number> = {};
  for (const [place, count] of found.flatMap((one) => Object.entries(one.deaths)))
    deaths[place] = (deaths[place] ?? 0) + count;
  const failure = found.find((one) => one.failure !== undefined)?.failure;
  return { deaths, ...(failure !== undefined && { failure }) };
}

/**
 * In a worker thread that `searchInThreads` started, calls `run` with the thread's task and sends the result to the
 * parent. Does nothing in the main thread.
 */
export async function asThread<Task extends Runs>(run: (task: Task) => Promise<Searched>): Promise<void> {
  if (parentPort === null) return;
  // Disables stack traces. Capturing them for injected errors would take a sixth of the run time.
  Error.stackTraceLimit = 0;
  parentPort.postMessage(await run(workerData as Task));
}

/**
 * Runs a task's schedules in a new worker thread. The returned `stop` terminates the thread, and `searched` then
 * resolves with an empty result.
 */
function inThread<Task extends Runs>(
  module: string,
  task: Task,
): Readonly<{ searched: Promise<Searched>; stop(): void }> {
  const worker = new Worker(new URL(module), { workerData: task });
  let stopped = false;
  const searched = new Promise<Searched>((resolve, reject) => {
    worker.once('message', resolve).once('error', reject);
    worker.once('exit', (code) =>
      stopped ? resolve({ deaths: {} }) : reject(new Error(`the thread ended with ${code}`)),
    );
  });
  const stop = (): void => {
    stopped = true;
    void worker.terminate();
  };
  return { searched, stop };
}
