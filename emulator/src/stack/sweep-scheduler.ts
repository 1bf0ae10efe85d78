/**
 * Calls each function's sweep, as Cloud Scheduler does in production but more often. Each function has at most one call
 * in flight. A function that is down is called again in the next round.
 */

export type SweepScheduler = Readonly<{
  /** Counts the sweeps that are waiting for a response. */
  running(): number;
  /** Sweeps each function now and resolves when all have responded. */
  once(): Promise<void>;
  /** Returns the function's latest finished sweep. `at` is a `performance.now` timestamp. */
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

/** `functionUrls` maps the name of each function to sweep to its base URL. */
export function startSweeping(
  functionUrls: ReadonlyMap<string, string>,
  log: (line: string) => void,
): SweepScheduler {
  const stopController = new AbortController();
  const runningSweeps = new Set<string>();
  const lastSweeps = new Map<string, ReturnType<SweepScheduler['last']>>();
  let isPaused = false;
  const sweepFunction = async ([name, url]: readonly [string, string]): Promise<void> => {
    runningSweeps.add(name);
    let hasFailed = true;
    try {
      const response = await fetch(`${url}/sweep`, {
        method: 'POST',
        signal: stopController.signal,
      });
      const body = await response.text();
      hasFailed = !response.ok;
      if (hasFailed) log(`[sweep] ${name} returned ${response.status}: ${body.slice(0, 200)}`);
    } catch (error) {
      if (!stopController.signal.aborted) log(`[sweep] ${name} could not be reached: ${String(error)}`);
    } finally {
      runningSweeps.delete(name);
      lastSweeps.set(name, { at: performance.now(), hasFailed });
    }
  };
  const sweepAll = async (): Promise<void> => {
    if (isPaused) return;
    await Promise.all([...functionUrls].filter(([name]) => !runningSweeps.has(name)).map(sweepFunction));
  };
  // Use a real timer. On the stack's clock, advancing by a month would run half a million sweeps.
  const timer = setInterval(() => void sweepAll(), SWEEP_INTERVAL_MS);
  return {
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
