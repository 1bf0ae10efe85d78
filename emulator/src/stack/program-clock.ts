/**
 * Gives a local program the stack's wall clock, which can be frozen and moved. child-preload.ts installs it as `Date`.
 *
 * The stack moves its clock only while no request is in flight, so one `sync()` per request is enough. Concurrent
 * requests share a reading. Durations within a request, such as leases, use the process's monotonic clock.
 */
export type ProgramClock = Readonly<{
  /** Returns whole milliseconds since the epoch, or undefined before the first reading. */
  now(): number | undefined;
  /** Reads the stack's time. If the reading fails, this rejects and the clock continues from the previous reading. */
  sync(): Promise<void>;
}>;

export type ReadTime = () => Promise<Readonly<{ nowMs: number; frozen: boolean }>>;

/** `monotonicNow` returns this process's milliseconds since an arbitrary start. */
export function programClock(readTime: ReadTime, monotonicNow: () => number): ProgramClock {
  let lastReading: Readonly<{ nowMs: number; frozen: boolean; at: number }> | undefined;
  let activeReading: Promise<void> | undefined;
  /**
   * The queued reading. Calls that arrive during a reading share the next reading, because the clock may have moved
   * since the current reading started.
   */
  let queuedReading: Promise<void> | undefined;

  async function refreshReading(): Promise<void> {
    const { nowMs, frozen } = await readTime();
    lastReading = { nowMs, frozen, at: monotonicNow() };
  }
  function startReading(): Promise<void> {
    queuedReading = undefined;
    activeReading = refreshReading().finally(() => {
      activeReading = undefined;
    });
    return activeReading;
  }

  return {
    now() {
      if (lastReading === undefined) return undefined;
      // Round down, because the monotonic clock returns fractional milliseconds.
      return Math.floor(
        lastReading.frozen ? lastReading.nowMs : lastReading.nowMs + (monotonicNow() - lastReading.at),
      );
    },
    sync() {
      if (queuedReading !== undefined) return queuedReading;
      if (activeReading === undefined) return startReading();
      queuedReading = activeReading.then(startReading, startReading);
      return queuedReading;
    },
  };
}

/** Allows for an overloaded machine, within a delivery's deadline of sixty seconds. */
const READ_TIMEOUT_MS = 20_000;

/**
 * Reads the time from the control API at `controlUrl`. Rejects with an error that names the URL if the request fails or
 * the response is invalid.
 */
export async function readStackTime(
  controlUrl: string,
): Promise<Readonly<{ nowMs: number; frozen: boolean }>> {
  try {
    const response = await fetch(`${controlUrl}/clock`, { signal: AbortSignal.timeout(READ_TIMEOUT_MS) });
    const body = (await response.json()) as { nowMs?: unknown; frozen?: unknown };
    if (!response.ok || typeof body.nowMs !== 'number' || typeof body.frozen !== 'boolean') {
      throw new Error(`status ${response.status}`);
    }
    return { nowMs: body.nowMs, frozen: body.frozen };
  } catch (cause) {
    throw new Error(`Could not read the stack's clock at ${controlUrl}.`, { cause });
  }
}

/**
 * Returns a `Date` constructor that takes the current time from `now`. Dates with explicit arguments are unaffected.
 */
export function createDateConstructor(now: () => number, realDate: DateConstructor = Date): DateConstructor {
  return new Proxy(realDate, {
    construct: (target, args: unknown[], newTarget) =>
      Reflect.construct(target, args.length === 0 ? [now()] : args, newTarget) as Date,
    apply: (target) => new target(now()).toString(),
    get: (target, name): unknown => (name === 'now' ? now : Reflect.get(target, name)),
  });
}
