/**
 * Measures the throughput and CPU time per message of several implementations. They take turns processing small
 * batches, so that other load on the machine affects all of them equally.
 */
import { median } from './median.ts';

/**
 * An implementation to benchmark. It prepares `count` messages outside the timed section, then returns the function to
 * time.
 */
export type Side = (count: number) => Promise<() => Promise<void>>;
export type Pace = Readonly<{ perSecond: number; cpuMicros: number }>;

export async function round(sides: readonly Side[], slices: number, count: number): Promise<readonly Pace[]> {
  const spent = sides.map(() => ({ ms: 0, cpuMicros: 0 }));
  for (let slice = 0; slice < slices; slice += 1) {
    for (const [index, prepare] of sides.entries()) {
      const work = await prepare(count);
      const cpu = process.cpuUsage();
      const begun = performance.now();
      await work();
      const ms = performance.now() - begun;
      const { user, system } = process.cpuUsage(cpu);
      const sum = spent[index] ?? { ms: 0, cpuMicros: 0 };
      spent[index] = { ms: sum.ms + ms, cpuMicros: sum.cpuMicros + user + system };
    }
  }
  const all = slices * count;
  return spent.map(({ ms, cpuMicros }) => ({
    perSecond: Math.round((all / ms) * 1_000),
    cpuMicros: Number((cpuMicros / all).toFixed(1)),
  }));
}

export const medianPace = (rounds: readonly Pace[]): Pace => ({
  perSecond: median(rounds.map(({ perSecond }) => perSecond)),
  cpuMicros: median(rounds.map(({ cpuMicros }) => cpuMicros)),
});
