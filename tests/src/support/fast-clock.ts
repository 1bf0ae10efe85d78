/** An accelerated clock for a local server, which shortens the deadlines that a test waits for in real time. */
import type { Clock } from 'pubsub-guarantees-emulator';

/** The clock runs ahead of the system clock, so do not compare its times with times from other sources. */
export function fastClock(clock: Clock, times: number): Clock {
  const start = clock.now();
  return {
    now: () => start + (clock.now() - start) * times,
    after: (milliseconds, callback) => clock.after(milliseconds / times, callback),
  };
}
