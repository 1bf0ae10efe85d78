/** A clock that takes its wall time from the local stack. Timers and monotonic time stay the process's own. */
import type { Clock } from './clock.ts';
import { TransientError } from './errors.ts';

const CLOCK_READ_TIMEOUT_MS = 5_000;

export type StackClock = Clock &
  Readonly<{
    /** Reads the stack's time. Rejects with TransientError `CLOCK_UNREACHABLE` and keeps the previous reading. */
    sync(): Promise<void>;
  }>;

type StackClockReading = Readonly<{ nowMs: number; frozen: boolean }>;

async function readClock(controlUrl: string): Promise<StackClockReading> {
  try {
    const response = await fetch(`${controlUrl}/clock`, {
      signal: AbortSignal.timeout(CLOCK_READ_TIMEOUT_MS),
    });
    const { nowMs, frozen } = (await response.json()) as Partial<StackClockReading>;
    if (response.ok && typeof nowMs === 'number' && typeof frozen === 'boolean') return { nowMs, frozen };
    throw new Error(`The response (status ${response.status}) has no time.`);
  } catch (cause) {
    const message = `Could not read the local stack's clock at ${controlUrl}.`;
    throw new TransientError('CLOCK_UNREACHABLE', message, { cause });
  }
}

export function stackClock(controlUrl: string, realClock: Clock): StackClock {
  let lastReading: (StackClockReading & Readonly<{ request: number; readAt: number }>) | undefined;
  let requestCount = 0;
  return {
    now() {
      if (lastReading === undefined) return realClock.now();
      return Math.floor(
        lastReading.nowMs + (lastReading.frozen ? 0 : realClock.monotonic() - lastReading.readAt),
      );
    },
    monotonic: () => realClock.monotonic(),
    after: (milliseconds, callback) => realClock.after(milliseconds, callback),
    async sync() {
      requestCount += 1;
      const request = requestCount;
      const reading = await readClock(controlUrl);
      // A slow response from before a move must not set the clock back.
      if (request > (lastReading?.request ?? 0))
        lastReading = { ...reading, request, readAt: realClock.monotonic() };
    },
  };
}
