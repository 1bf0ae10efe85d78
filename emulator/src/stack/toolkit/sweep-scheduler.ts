/**
 * Calls the sweep of each function and service, as Cloud Scheduler does in production but more often. Each program has
 * at most one call in flight. A program that is down is called again in the next round.
 */

export type SweepScheduler = Readonly<{
  /** Starts the periodic sweeps. Until then, `once` does nothing. */
  start(): void;
  /** Counts the sweeps that are waiting for a response. */
  running(): number;
  /** Sweeps each program now and resolves when all have responded. */
  once(): Promise<void>;
  /** Returns the program's latest finished sweep. `at` is a `performance.now` timestamp. */
  last(name: string): Readonly<{ at: number; hasFailed: boolean }> | undefined;
  isPaused(): boolean;
  setPaused(isPaused: boolean): void;
  close(): Promise<void>;
}>;

/**
 * The time between sweeps. Sweeping all functions runs hundreds of queries, so a shorter interval would keep an idle
 * stack's CPU busy.
 */
export const SWEEP_INTERVAL_MS = 5_000;

/** `sweepUrls` maps the name of each program to the URL of its sweep. A program is skipped while `isHeld` is true. */
export function createSweepScheduler(
  sweepUrls: ReadonlyMap<string, string>,
  isHeld: (url: string) => boolean,
  log: (line: string) => void,
): SweepScheduler {
  const stopController = new AbortController();
  const runningSweeps = new Set<string>();
  const lastSweeps = new Map<string, ReturnType<SweepScheduler['last']>>();
  let isPaused = false;
  let timer: NodeJS.Timeout | undefined;
  const sweepProgram = async ([name, url]: readonly [string, string]): Promise<void> => {
    runningSweeps.add(name);
    let hasFailed = true;
    try {
      const response = await fetch(url, { method: 'POST', signal: stopController.signal });
      const body = await response.text();
      hasFailed = !response.ok;
      if (hasFailed && !isHeld(url))
        log(`[sweep] ${name} returned ${response.status}: ${body.slice(0, 200)}`);
    } catch (error) {
      if (!stopController.signal.aborted && !isHeld(url))
        log(`[sweep] ${name} could not be reached: ${String(error)}`);
    } finally {
      runningSweeps.delete(name);
      lastSweeps.set(name, { at: performance.now(), hasFailed });
    }
  };
  const sweepAll = async (): Promise<void> => {
    if (isPaused || timer === undefined) return;
    const duePrograms = [...sweepUrls].filter(([name, url]) => !runningSweeps.has(name) && !isHeld(url));
    await Promise.all(duePrograms.map(sweepProgram));
  };
  return {
    start() {
      // Use a real timer. On the stack's clock, advancing by a month would run half a million sweeps.
      timer = setInterval(() => void sweepAll(), SWEEP_INTERVAL_MS);
    },
    running: () => runningSweeps.size,
    once: sweepAll,
    last: (name) => lastSweeps.get(name),
    isPaused: () => isPaused,
    setPaused(shouldPause) {
      isPaused = shouldPause;
    },
    async close() {
      clearInterval(timer);
      stopController.abort();
    },
  };
}
