/**
 * Waits until the stack has no request in flight. Advancing the clock waits like this after each timer that it fires.
 *
 * It counts the requests that the stack has sent (pushes, tasks and sweeps) and the calls that Firestore is still
 * processing. It does not count messages held by pull clients, because only the client knows whether it is still
 * working on them.
 */
import { setTimeout as wait } from 'node:timers/promises';

/**
 * The number of consecutive idle event loop turns to require, because a request that just finished may start another.
 */
const REQUIRED_IDLE_TURNS = 4;

/**
 * For this many event loop turns, the in-flight count is checked on every turn without sleeping. A local response
 * usually arrives by then, and a timer would add 1 to 2 ms, which is longer than the request takes. After that, the
 * loop sleeps between checks to leave the CPU to the slow target. The limit counts turns instead of time, so that a
 * busy machine does not exhaust it.
 */
const MAX_TURNS_WITHOUT_SLEEP = 100;

/** The total wait is capped at this multiple of `limitMs`, in case responses keep causing new requests. */
const MAX_TOTAL_WAIT_FACTOR = 10;
/** The most time between two checks that counts toward `limitMs`. A longer gap means that this process was stalled. */
const MAX_POLL_GAP_MS = 100;

/**
 * Rejects with the number of remaining requests if that number does not change for `limitMs` of real time, or after ten
 * times `limitMs` in total. `now` returns monotonic real time in milliseconds.
 */
export async function waitUntilIdle(
  countInFlight: () => number,
  limitMs = 60_000,
  now: () => number = () => performance.now(),
): Promise<void> {
  let idleTurns = 0;
  let busyTurns = 0;
  let [previousCount, lastPollMs, stalledMs, totalMs] = [0, now(), 0, 0];
  while (idleTurns < REQUIRED_IDLE_TURNS) {
    const inFlightCount = countInFlight();
    idleTurns = inFlightCount === 0 ? idleTurns + 1 : 0;
    busyTurns = inFlightCount === 0 ? 0 : busyTurns + 1;
    await (busyTurns < MAX_TURNS_WITHOUT_SLEEP ? new Promise((resolve) => setImmediate(resolve)) : wait(1));
    const nowMs = now();
    const elapsedMs = Math.min(nowMs - lastPollMs, MAX_POLL_GAP_MS);
    totalMs += elapsedMs;
    stalledMs = inFlightCount === previousCount ? stalledMs + elapsedMs : 0;
    [previousCount, lastPollMs] = [inFlightCount, nowMs];
    if (inFlightCount === 0) continue;
    if (stalledMs > limitMs || totalMs > MAX_TOTAL_WAIT_FACTOR * limitMs)
      throw new Error(`${inFlightCount} requests are still in flight after ${Math.round(totalMs)} ms`);
  }
}
