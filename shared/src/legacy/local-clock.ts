/** Deprecated clocks that take their wall time from the local stack. Timers and monotonic time stay the process's own. */
import { type Clock, systemClock } from '../core/clock.ts';
import { bad, type Environment, isHttpUrl } from '../environment/index.ts';
import { TransientError } from '../core/errors.ts';

const TIMEOUT_MS = 5_000;

/** @deprecated Use `Clock`. */
export type LocalClock = Clock &
  Readonly<{
    /** Reads the stack's time. Rejects with TransientError `CLOCK_UNREACHABLE` and keeps the previous reading. */
    sync(): Promise<void>;
  }>;

type Reading = Readonly<{ nowMs: number; frozen: boolean }>;

async function readClock(controlUrl: string): Promise<Reading> {
  try {
    const response = await fetch(`${controlUrl}/clock`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const { nowMs, frozen } = (await response.json()) as Partial<Reading>;
    if (response.ok && typeof nowMs === 'number' && typeof frozen === 'boolean') return { nowMs, frozen };
    throw new Error(`The response (status ${response.status}) has no time.`);
  } catch (cause) {
    const message = `Could not read the local stack's clock at ${controlUrl}.`;
    throw new TransientError('CLOCK_UNREACHABLE', message, { cause });
  }
}

/** @deprecated Use `systemClock()`. The local stack sets the time of the processes that it starts. */
export function localClock(controlUrl: string, real: Clock = systemClock()): LocalClock {
  let last: (Reading & Readonly<{ readAt: number }>) | undefined;
  return {
    now() {
      if (last === undefined) return real.now();
      return Math.floor(last.nowMs + (last.frozen ? 0 : real.monotonic() - last.readAt));
    },
    monotonic: () => real.monotonic(),
    after: (milliseconds, callback) => real.after(milliseconds, callback),
    async sync() {
      last = { ...(await readClock(controlUrl)), readAt: real.monotonic() };
    },
  };
}

/** @deprecated Use `systemClock()`. The local stack sets the time of the processes that it starts. */
export function clockFrom(environment: Environment): LocalClock {
  const url = environment['LOCAL_STACK_CONTROL'];
  // Without an emulator this is production, where the time must not be adjustable.
  if (!url || !environment['PUBSUB_EMULATOR_HOST'])
    return { ...systemClock(), sync: () => Promise.resolve() };
  if (isHttpUrl(url)) return localClock(url);
  throw bad('LOCAL_STACK_CONTROL', url, 'the control address of the local stack, http://host:port');
}
