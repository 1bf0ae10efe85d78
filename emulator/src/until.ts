/**
 * Lets tests wait for the effects of other processes, sockets and real timers. The timeout counts checks of the
 * condition instead of elapsed time, so a suspended or busy machine does not cause a timeout. It is two minutes on an
 * idle machine, and longer on a busy machine.
 */
import { setTimeout as sleep } from 'node:timers/promises';

const TIMEOUT_MS = 120_000;

/**
 * Polls `check` until it returns a truthy value, and resolves with that value. After two minutes of polling, rejects
 * with the message `description`, which defaults to the source of `check`. An error from `check` is rethrown immediately.
 * `intervalMs` is the poll interval. Use a longer interval if each poll makes a server do work, or the wait keeps a CPU
 * busy.
 *
 * @example
 * ```ts
 * await until(() => server.stats().backlog === 0, 'nothing is left to deliver');
 * const [first] = await until(() => received.length > 0 && received);
 * ```
 */
export async function until<Found>(
  check: () => Found | Promise<Found>,
  description: string | (() => string) = () => String(check),
  intervalMs = 5,
): Promise<Exclude<Found, false | undefined | null | 0 | ''>> {
  for (let pollCount = 0; pollCount < TIMEOUT_MS / Math.max(intervalMs, 1); pollCount += 1) {
    const result = await check();
    if (result) return result as Exclude<Found, false | undefined | null | 0 | ''>;
    await sleep(intervalMs);
  }
  throw new Error(`not within two minutes: ${typeof description === 'string' ? description : description()}`);
}
