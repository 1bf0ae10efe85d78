/** Prints each function's goodput after a burst on a store with a limited capacity, and the effect of fewer instances. */
import { type BurstResult, runBurst } from './burst.ts';
import { MAX_INSTANCES } from './deployment.ts';

type Print = (line: string) => void;

const FUNCTIONS = ['dedup', 'delay', 'fifo', 'pipeline'] as const;
const CAPACITIES = [125, 250, 500] as const;
const REMEDY = { atSecond: 240, instances: 5 };
const BEFORE_REMEDY = { from: 120, to: REMEDY.atSecond };
const AFTER_REMEDY = { from: 300, to: 540 };

export async function overload(print: Print): Promise<object> {
  print("Goodput: distinct messages forwarded, as a share of the modeled store's capacity.");
  return { stores: await compareStores(print), remedy: await compareInstances(print) };
}

async function compareStores(print: Print): Promise<object[]> {
  const figures = [];
  const names = [...FUNCTIONS, 'by hand'] as const;
  print(formatRow(['store', 'calls/s', ...names]));
  for (const whenBusy of ['queues', 'rejects'] as const) {
    for (const callsPerSecond of CAPACITIES) {
      const row = [];
      for (const name of names) {
        const { goodput, faults } = await runBurst(name, { callsPerSecond, whenBusy });
        row.push({ name, whenBusy, callsPerSecond, goodput: goodput(), faults });
      }
      const cells = row.map(({ goodput }) => `${goodput}%`);
      print(formatRow([whenBusy, String(callsPerSecond), ...cells, describeFaults(row)]));
      figures.push(...row);
    }
  }
  return figures;
}

async function compareInstances(print: Print): Promise<object[]> {
  const figures = [];
  const limit = { callsPerSecond: CAPACITIES[0], whenBusy: 'queues' } as const;
  const trafficSeconds = AFTER_REMEDY.to;
  print(`\nThe store queues at ${limit.callsPerSecond} calls/s. The control has no remedy.`);
  print(`The remedy lowers ${MAX_INSTANCES} instances to ${REMEDY.instances} at second ${REMEDY.atSecond}.`);
  print(formatRow(['function', 'before', 'after', 'control']));
  for (const name of FUNCTIONS) {
    const { goodput, faults } = await runBurst(name, limit, { trafficSeconds, remedy: REMEDY });
    const control = (await runBurst(name, limit, { trafficSeconds })).goodput(AFTER_REMEDY);
    const row = { name, before: goodput(BEFORE_REMEDY), after: goodput(AFTER_REMEDY), control, faults };
    print(formatRow([name, `${row.before}%`, `${row.after}%`, `${control}%`, describeFaults([row])]));
    figures.push(row);
  }
  return figures;
}

const formatRow = (cells: readonly string[]): string => cells.map((cell) => cell.padEnd(10)).join('');

function describeFaults(runs: readonly Readonly<{ name: string; faults: BurstResult['faults'] }>[]): string {
  const notes = runs.flatMap(({ name, faults: { left, unacked, repeats, deadLetters } }) => {
    if (left + unacked + repeats + deadLetters === 0) return [];
    const backlog = left + unacked === 0 ? 'drained' : `${left} not forwarded, ${unacked} unacked`;
    return `${name}: ${backlog}, ${repeats} repeats, ${deadLetters} dead letters`;
  });
  return notes.join('; ') || 'drained, no repeat or dead letter';
}
