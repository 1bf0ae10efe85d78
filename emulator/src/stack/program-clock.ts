/**
 * Gives a local program the stack's wall clock, which can be frozen and advanced. child-preload.ts installs it as
 * `Date`.
 *
 * The stack advances its clock only while no request is in flight, so one `sync()` per request is enough. Concurrent
 * requests share one call to the stack's clock API. Durations within a request, such as leases, use the process's
 * monotonic clock.
 */
export type ProgramClock = Readonly<{
  /** Returns whole milliseconds since the epoch, or undefined before the first successful `sync()`. */
  now(): number | undefined;
  /** Fetches the stack's time. If that fails, it rejects and the clock continues from the last time that it fetched. */
  sync(): Promise<void>;
}>;

export type ReadTime = () => Promise<Readonly<{ nowMs: number; frozen: boolean }>>;

/** `monotonicNow` returns this process's milliseconds since an arbitrary start. */
export function programClock(readTime: ReadTime, monotonicNow: () => number): ProgramClock {
  let lastReading: Readonly<{ nowMs: number; frozen: boolean; at: number }> | undefined;
  let activeReading: Promise<void> | undefined;
  /**
   * The next request for the stack's time. All `sync()` calls made while a request is in flight wait for this one,
   * because the clock may have been advanced since that request started.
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

/**
 * The timeout for reading the stack's time. It is long enough for an overloaded machine, and shorter than a delivery's
 * 60-second deadline.
 */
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
