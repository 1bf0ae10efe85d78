/**
 * Waits until nothing is in flight in the stack. A clock move does this between its steps.
 *
 * It counts the requests that the stack has sent (pushes, tasks and sweeps) and the calls that Firestore is still
 * processing. It does not count messages held by pull clients, because only the client knows whether it is still
 * working on them.
 */
import { setTimeout as wait } from 'node:timers/promises';

/**
 * The number of consecutive idle event loop turns to require, because a request that just finished may start another.
 */
const QUIET_TURNS = 4;

/**
 * The number of event loop turns to poll without sleeping while requests are in flight. A local response usually
 * arrives within these turns, and a timer would delay it by 1 to 2 ms, which is longer than the request took. After
 * that, polling sleeps to leave the CPU to the slow target. The budget is in turns instead of time, so that a busy
 * machine does not use it up.
 */
const EAGER_TURNS = 100;

/** The total wait is capped at this multiple of the limit, in case responses keep causing new requests. */
const MOST_LIMITS = 10;
/**
 * A longer gap between polls means that this process was stalled, so the extra time does not count toward the limit.
 */
const LONGEST_LOOK_MS = 100;

/**
 * Rejects with the number of remaining requests if that number does not change for `limitMs` of real time, or after ten
 * times `limitMs` in total. `now` returns monotonic real time in milliseconds.
 */
export async function quiet(
  inFlight: () => number,
  limitMs = 60_000,
  now: () => number = () => performance.now(),
): Promise<void> {
  let quietFor = 0;
  let busyFor = 0;
  let [before, last, silentMs, totalMs] = [0, now(), 0, 0];
  while (quietFor < QUIET_TURNS) {
    const count = inFlight();
    quietFor = count === 0 ? quietFor + 1 : 0;
    busyFor = count === 0 ? 0 : busyFor + 1;
    await (busyFor < EAGER_TURNS ? new Promise((resolve) => setImmediate(resolve)) : wait(1));
    const at = now();
    const passedMs = Math.min(at - last, LONGEST_LOOK_MS);
    totalMs += passedMs;
    silentMs = count === before ? silentMs + passedMs : 0;
    [before, last] = [count, at];
    if (count === 0) continue;
    if (silentMs > limitMs || totalMs > MOST_LIMITS * limitMs)
      throw new Error(`${count} requests are still in flight after ${Math.round(totalMs)} ms`);
  }
}
