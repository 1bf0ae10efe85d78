/**
 * A clock for a local server that advances only while this process is running, so that leases do not expire when the
 * process is starved of CPU. The client and the server share the process, so they stall together.
 */
import type { Clock } from 'pubsub-guarantees-emulator';

const TICK_MS = 10;
/** The most that the clock advances between two ticks. Any longer pause is not counted. */
const LONGEST_TICK_MS = 50;

/** `close` stops the background ticks. */
export function awake(clock: Clock): Clock & Readonly<{ close(): void }> {
  const start = clock.now();
  let [last, passed] = [start, 0];
  const tick = (): void => {
    const at = clock.now();
    passed += Math.min(Math.max(at - last, 0), LONGEST_TICK_MS);
    last = at;
  };
  const timer = setInterval(tick, TICK_MS);
  return {
    now() {
      tick();
      return start + passed;
    },
    after: (milliseconds, callback) => clock.after(milliseconds, callback),
    close: () => clearInterval(timer),
  };
}
