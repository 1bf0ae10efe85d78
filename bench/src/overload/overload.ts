/** Prints each workload's goodput after a burst on a store with a limited capacity, and the effect of fewer instances. */
import { type BurstResult, DRAIN_SECONDS, type Plan, runBurst } from './burst.ts';
import { MAX_INSTANCES } from './deployment.ts';
import type { StoreLimit } from './limited-store.ts';
import { type WorkloadName, WORKLOADS } from './workloads.ts';

type Print = (line: string) => void;

export const SEEDS = [1, 2, 3];
const STORES: readonly StoreLimit[] = [
  { whenBusy: 'queues', callsPerSecond: 60 },
  { whenBusy: 'queues', callsPerSecond: 125 },
  { whenBusy: 'queues', callsPerSecond: 250 },
  { whenBusy: 'rejects', callsPerSecond: 60 },
  { whenBusy: 'rejects', callsPerSecond: 125 },
  { whenBusy: 'rejects', callsPerSecond: 250 },
];
/** Busy streams run at full size, so a store with more capacity would take minutes of CPU time. */
const SMALLEST_STORES = STORES.filter(({ callsPerSecond }) => callsPerSecond === 60);
const OWN_KEYS = (Object.keys(WORKLOADS) as WorkloadName[]).filter((name) => name !== 'busy streams');
const FIXED_TIMEOUTS = { HANDLER_TIMEOUT: '59s' };
const REMEDY = { atSecond: 240, instances: 5 };
const AFTER_REMEDY = { from: 300, to: 540 };

export const OVERLOAD_PARTS: readonly string[] = ['own-keys', 'busy-streams', 'remedy'];

export async function overload(print: Print, parts: readonly string[]): Promise<object> {
  print("Goodput: distinct messages forwarded, as a share of the modeled store's capacity.");
  print(`Each cell has one figure for each of the seeds ${SEEDS.join(', ')}.`);
  print(`The time to drain starts when the traffic ends. Infinity means over ${DRAIN_SECONDS.max} seconds.`);
  return {
    stores: parts.includes('own-keys') ? await compareStores(print, OWN_KEYS, STORES) : [],
    busyStreams: parts.includes('busy-streams')
      ? await compareStores(print, ['busy streams'], SMALLEST_STORES)
      : [],
    remedy: parts.includes('remedy') ? await compareInstances(print) : [],
  };
}

async function runSeeds(name: WorkloadName, limit: StoreLimit, plan?: Plan): Promise<BurstResult[]> {
  const results = [];
  for (const seed of SEEDS) results.push(await runBurst(name, limit, { ...plan, seed }));
  return results;
}

async function compareStores(
  print: Print,
  names: readonly WorkloadName[],
  stores: readonly StoreLimit[],
): Promise<object[]> {
  const figures = [];
  for (const limit of stores) {
    print(`\nThe store ${limit.whenBusy} calls above ${limit.callsPerSecond} a second.`);
    print(formatRow('workload', 'goodput %', 'repeats', 'dead letters', 'not drained', 'seconds to drain'));
    for (const name of names) {
      const results = await runSeeds(name, limit);
      const row = {
        goodput: results.map(({ goodput }) => goodput()),
        repeats: results.map(({ faults }) => faults.repeats),
        deadLetters: results.map(({ faults }) => faults.deadLetters),
        notDrained: results.map(({ faults }) => Math.max(faults.left, faults.unacked)),
        drainSeconds: results.map(({ drainSeconds }) => drainSeconds),
      };
      print(formatRow(name, ...Object.values(row)));
      figures.push({ name, ...limit, ...row });
    }
  }
  return figures;
}

async function compareInstances(print: Print): Promise<object[]> {
  const figures = [];
  const limit = { whenBusy: 'queues', callsPerSecond: 125 } as const;
  const plan = { trafficSeconds: AFTER_REMEDY.to, variables: FIXED_TIMEOUTS };
  const goodputOf = (results: readonly BurstResult[]) => results.map(({ goodput }) => goodput(AFTER_REMEDY));
  print(`\nThe timeouts are fixed, and the store queues calls above ${limit.callsPerSecond} a second.`);
  print(
    `Goodput from second ${AFTER_REMEDY.from} to ${AFTER_REMEDY.to}, after a change at second ${REMEDY.atSecond}:`,
  );
  print(formatRow('function', `${MAX_INSTANCES} instances`, `${REMEDY.instances} instances`));
  for (const name of ['dedup', 'delay', 'fifo', 'pipeline'] as const) {
    const control = goodputOf(await runSeeds(name, limit, plan));
    const after = goodputOf(await runSeeds(name, limit, { ...plan, remedy: REMEDY }));
    print(formatRow(name, control, after));
    figures.push({ name, control, after });
  }
  return figures;
}

export const formatRow = (...cells: readonly (string | readonly number[])[]): string =>
  cells.map((cell) => (typeof cell === 'string' ? cell : cell.join(' ')).padEnd(17)).join('');
