/** Prints how late a burst of due messages makes itself and another consumer, for each workload and store. */
import { limits } from '../limits.ts';
import { QUIET_STORE_CALLS_PER_SECOND } from './reminders.ts';
import { runWorkload, WORKLOADS } from './workloads.ts';

export const DUE_BURST_PARTS: readonly string[] = Object.keys(WORKLOADS);
/** The queue alone needs 200 seconds. */
export const MAX_DRAIN_SECONDS = 220;
/** Plain messages use no store, and `synced` leaves the same tasks as `weekly`. */
const SKIPS_QUIET_STORE = ['plain', 'spread-plain', 'synced'];
const COLUMNS = [
  'workload',
  'store calls/s',
  'tasks per user',
  'late s',
  'other late s',
  'missing',
  'repeats',
];

export async function dueBurst(
  print: (line: string) => void,
  size: number,
  parts: readonly string[],
): Promise<object> {
  const printRow = (cells: readonly (string | number)[]): void =>
    print(cells.map((cell) => String(cell).padEnd(16)).join(''));
  print('A model of 100,000 reminders. A smaller size shrinks their number and the rates of the services.');
  printRow(COLUMNS);
  const rows = [];
  for (const [name, publishes] of Object.entries(WORKLOADS).filter(([part]) => parts.includes(part))) {
    const stores = SKIPS_QUIET_STORE.includes(name) ? [Infinity] : [Infinity, QUIET_STORE_CALLS_PER_SECOND];
    for (const callsPerSecond of stores) {
      const burst = await runWorkload(publishes, size, callsPerSecond);
      const store = callsPerSecond === Infinity ? 'unlimited' : callsPerSecond;
      printRow([name, store, ...Object.values(burst)]);
      rows.push({ name, store, ...burst });
    }
  }
  const { atMost, missed } = limits(print);
  atMost('missing or repeated reminders', Math.max(...rows.map((row) => row.missing + row.repeats)), 0);
  const synced = rows.find(({ name }) => name === 'synced');
  if (synced !== undefined) {
    atMost('tasks per schedule after seven nightly syncs', synced.tasksPerUser, 1);
    atMost('seconds to drain after seven nightly syncs', synced.lateSeconds, MAX_DRAIN_SECONDS);
  }
  return { size, rows, missed: missed() };
}
