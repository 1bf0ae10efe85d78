/**
 * Benchmarks delayed delivery on the local stack: lateness compared with a plain task, scheduling throughput, and the
 * cost of a task while many are pending.
 */
import { latenessOverBare } from './lateness.ts';
import { pendingCost } from './pending.ts';
import { scheduleSpeed } from './schedule.ts';

export async function later(print: (line: string) => void): Promise<object> {
  process.env['METADATA_SERVER_DETECTION'] = 'none';
  print('scheduling:');
  const schedule = await scheduleSpeed(print);
  print('');
  print('pending tasks:');
  const pending = await pendingCost(print);
  print('');
  print('lateness:');
  const lateness = await latenessOverBare(print);
  return { schedule, pending, lateness };
}
