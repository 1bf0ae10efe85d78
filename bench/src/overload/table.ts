/** Prints the results of the overload model, with one figure for each seed in a cell. */
import type { BurstResult } from './burst.ts';
import type { StoreLimit } from './limited-store.ts';

export type Print = (line: string) => void;
export type Row = Readonly<
  Record<'goodput' | 'repeats' | 'deadLetters' | 'notDrained' | 'drainSeconds' | 'maxAttempt', number[]>
>;

export const formatRow = (...cells: readonly (string | readonly number[])[]): string =>
  cells.map((cell) => (typeof cell === 'string' ? cell : cell.join(' ')).padEnd(19)).join('');

export function printHeader(print: Print, { whenBusy, callsPerSecond }: StoreLimit): void {
  print(`\nThe store ${whenBusy} calls above ${callsPerSecond} a second.`);
  print(
    formatRow(
      'workload',
      'goodput %',
      'repeats',
      'dead letters',
      'not drained',
      'seconds to drain',
      'highest attempt',
    ),
  );
}

export function printResults(print: Print, name: string, results: readonly BurstResult[]): Row {
  const row = {
    goodput: results.map(({ goodput }) => goodput()),
    repeats: results.map(({ faults }) => faults.repeats),
    deadLetters: results.map(({ faults }) => faults.deadLetters),
    notDrained: results.map(({ faults }) => Math.max(faults.left, faults.unacked)),
    drainSeconds: results.map(({ drainSeconds }) => drainSeconds),
    maxAttempt: results.map(({ maxDeliveryAttempt }) => maxDeliveryAttempt),
  };
  print(formatRow(name, ...Object.values(row)));
  return row;
}
