/**
 * Lets tests wait for the effects of other processes, sockets and real timers. The timeout is counted in polls instead
 * of by a clock, so a suspended or busy machine does not use it up. It is two minutes on an idle machine, and longer on
 * a busy machine.
 */
import { setTimeout as pause } from 'node:timers/promises';

const PATIENCE_MS = 120_000;

/**
 * Polls `look` until it returns a truthy value, and resolves with that value. After two minutes of polling, rejects
 * with the message `what`, which defaults to the source of `look`. An error from `look` is rethrown immediately.
 * `pauseMs` is the poll interval. Use a longer interval if each poll makes a server do work, or the wait keeps a CPU
 * busy.
 *
 * @example
 * ```ts
 * await until(() => server.stats().backlog === 0, 'nothing is left to deliver');
 * const [first] = await until(() => received.length > 0 && received);
 * ```
 */
export async function until<Found>(
  look: () => Found | Promise<Found>,
  what: string | (() => string) = () => String(look),
  pauseMs = 5,
): Promise<Exclude<Found, false | undefined | null | 0 | ''>> {
  for (let looks = 0; looks < PATIENCE_MS / Math.max(pauseMs, 1); looks += 1) {
    const found = await look();
    if (found) return found as Exclude<Found, false | undefined | null | 0 | ''>;
    await pause(pauseMs);
  }
  throw new Error(`not within two minutes: ${typeof what === 'string' ? what : what()}`);
}
