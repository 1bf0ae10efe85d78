/** Prints the modeled rate of one stream that several instances share, for each program. */
import { limits } from '../limits.ts';
import { formatRow } from '../overload/table.ts';
import { runStream, type StreamLoad, type StreamResult, WARM_UP_SECONDS } from './one-stream.ts';

type Row = Readonly<Record<keyof StreamResult, readonly number[]>>;

const SECONDS = 30;
const INSTANCES = [1, 4, 20];
const MIN_PER_SECOND = 400;
const FIFO: StreamLoad = { program: 'fifo', offeredPerSecond: 500, bytes: 200 };
const PIPELINE: StreamLoad = { ...FIFO, program: 'pipeline' };
const LOADS: Readonly<Record<string, StreamLoad>> = {
  fifo: FIFO,
  'fifo-1kb': { ...FIFO, bytes: 1_000 },
  'fifo-10kb': { ...FIFO, bytes: 10_000 },
  'fifo-overloaded': { ...FIFO, callsPerSecond: 250 },
  pipeline: PIPELINE,
  'pipeline-1kb': { ...PIPELINE, bytes: 1_000 },
  'pipeline-10kb': { ...PIPELINE, bytes: 10_000 },
  subscriber: { ...FIFO, program: 'inOrder' },
  'subscriber-once': { ...FIFO, program: 'inOrder and once', offeredPerSecond: 100 },
};

export const HOT_STREAM_PARTS: readonly string[] = Object.keys(LOADS);

export async function hotStream(
  print: (line: string) => void,
  parts: readonly string[],
  seeds: readonly number[],
): Promise<object> {
  const { atLeast, atMost, missed } = limits(print);
  const figures = [];
  let faults = 0;
  print(`The modeled rate of one stream from second ${WARM_UP_SECONDS} to ${SECONDS}.`);
  print(`Each cell has one figure for each of the seeds ${seeds.join(', ')}.`);
  for (const [name, load] of Object.entries(LOADS).filter(([part]) => parts.includes(part))) {
    print(`\n${name}: ${load.offeredPerSecond} messages of ${load.bytes} bytes are offered each second.`);
    print(formatRow('instances', 'messages/s', 'repeats', 'dead letters', 'out of order'));
    for (const instances of INSTANCES) {
      const current = await runSeeds(load, instances, seeds);
      print(formatRow(String(instances), ...Object.values(current)));
      if (load === FIFO || load === PIPELINE)
        atLeast(`lowest rate of ${instances} × ${name}`, Math.min(...current.perSecond), MIN_PER_SECOND);
      if (load.callsPerSecond === undefined)
        faults = Math.max(faults, ...current.repeats, ...current.deadLetters, ...current.outOfOrder);
      figures.push({ name, instances, ...current });
    }
  }
  atMost('repeats, dead letters or reordered messages with a healthy store', faults, 0);
  if (missed().length > 0) process.exitCode = 1;
  return { figures, missed: missed() };
}

async function runSeeds(load: StreamLoad, instances: number, seeds: readonly number[]): Promise<Row> {
  const results = [];
  for (const seed of seeds) results.push(await runStream(load, { instances, seed, seconds: SECONDS }));
  return {
    perSecond: results.map(({ perSecond }) => perSecond),
    repeats: results.map(({ repeats }) => repeats),
    deadLetters: results.map(({ deadLetters }) => deadLetters),
    outOfOrder: results.map(({ outOfOrder }) => outOfOrder),
  };
}
