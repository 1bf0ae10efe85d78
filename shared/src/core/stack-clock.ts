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
  let lastReading: (StackClockReading & Readonly<{ readAt: number }>) | undefined;
  /** Resolves when the newest read, running or waiting, has ended. */
  let readsEnded: Promise<unknown> = Promise.resolve();
  let waitingRead: Promise<void> | undefined;
  const read = async (): Promise<void> => {
    waitingRead = undefined;
    lastReading = { ...(await readClock(controlUrl)), readAt: realClock.monotonic() };
  };
  return {
    now() {
      if (lastReading === undefined) return realClock.now();
      return Math.floor(
        lastReading.nowMs + (lastReading.frozen ? 0 : realClock.monotonic() - lastReading.readAt),
      );
    },
    monotonic: () => realClock.monotonic(),
    after: (milliseconds, callback) => realClock.after(milliseconds, callback),
    // Callers share a read that has not started. A running read may predate a move of the clock that they must see.
    sync() {
      waitingRead ??= readsEnded.then(read);
      readsEnded = waitingRead.catch(() => undefined);
      return waitingRead;
    },
  };
}
