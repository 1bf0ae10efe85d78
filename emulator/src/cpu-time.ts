/**
 * Measures work in event loop turns or CPU time, for tests that must not depend on machine load. Neither measure grows
 * while the process is waiting for a CPU.
 */
import { readFileSync } from 'node:fs';

/** Kernel ticks per second: `USER_HZ`, which is 100 on every Linux that Node runs on. */
const TICKS_PER_SECOND = 100;

/**
 * Counts this process's event loop turns while `work` runs, at most one per millisecond. On an idle machine, that is
 * about the number of milliseconds that `work` waited. Use it to measure waiting time, because synchronous computation
 * blocks the event loop and adds few turns.
 *
 * @example
 * ```ts
 * assert.ok((await turnsDuring(() => assert.rejects(client.call({ timeoutMs: 300 })))) < 3_000);
 * ```
 */
export async function turnsDuring(work: () => Promise<unknown>): Promise<number> {
  let turns = 0;
  const timer = setInterval(() => (turns += 1), 1);
  try {
    await work();
  } finally {
    clearInterval(timer);
  }
  return turns;
}

/**
 * Returns the milliseconds of CPU time that all threads of this process used while `work` ran. Use it to measure
 * computation.
 */
export async function cpuMillisecondsDuring(work: () => unknown): Promise<number> {
  const usageBefore = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(usageBefore);
  return (user + system) / 1_000;
}

/**
 * Returns the milliseconds of CPU time used by the child processes that exited while `work` ran. Returns undefined on
 * systems other than Linux.
 */
export async function childrensCpuMillisecondsDuring(
  work: () => Promise<unknown>,
): Promise<number | undefined> {
  const ticksBefore = childProcessTicks();
  await work();
  const ticksAfter = childProcessTicks();
  return ticksBefore === undefined || ticksAfter === undefined
    ? undefined
    : ((ticksAfter - ticksBefore) * 1_000) / TICKS_PER_SECOND;
}

function childProcessTicks(): number | undefined {
  try {
    // cutime and cstime are fields 16 and 17 in proc(5). The split starts after the process name in parentheses.
    const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1)?.split(' ') ?? [];
    return Number(fields[13]) + Number(fields[14]);
  } catch {
    return undefined;
  }
}
