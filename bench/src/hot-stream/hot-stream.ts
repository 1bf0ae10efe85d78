/** Prints the modeled rate of one stream that several instances share, for each program and for a release's `fifo`. */
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { commitOf } from '../../../tests/src/support/release-table.ts';
import { checkOutRelease } from '../../../tests/src/support/releases.ts';
import { limits } from '../limits.ts';
import { SEEDS } from '../overload/burst.ts';
import { formatRow } from '../overload/table.ts';
import { runStream, type StreamLoad, type StreamResult, WARM_UP_SECONDS } from './one-stream.ts';

type RunStream = typeof runStream;
type Row = Readonly<Record<keyof StreamResult, readonly number[]>>;

const RELEASE = '0.11.0';
const SECONDS = 30;
const INSTANCES = [1, 4, 20];
const MIN_FIFO_PER_SECOND = 400;
const FIFO: StreamLoad = { program: 'fifo', offeredPerSecond: 500, bytes: 20 };
const LOADS: Readonly<Record<string, StreamLoad>> = {
  fifo: FIFO,
  'fifo-1kb': { ...FIFO, bytes: 1_000 },
  'fifo-10kb': { ...FIFO, bytes: 10_000 },
  'fifo-overloaded': { ...FIFO, callsPerSecond: 250 },
  pipeline: { ...FIFO, program: 'pipeline', offeredPerSecond: 100 },
  subscriber: { ...FIFO, program: 'inOrder' },
  'subscriber-once': { ...FIFO, program: 'inOrder and once', offeredPerSecond: 100 },
};

export const HOT_STREAM_PARTS: readonly string[] = Object.keys(LOADS);

export async function hotStream(print: (line: string) => void, parts: readonly string[]): Promise<object> {
  const runReleased = await loadRelease();
  const { atLeast, atMost, missed } = limits(print);
  const figures = [];
  let faults = 0;
  print(`The modeled rate of one stream from second ${WARM_UP_SECONDS} to ${SECONDS}.`);
  print(`Each cell has one figure for each of the seeds ${SEEDS.join(', ')}.`);
  for (const [name, load] of Object.entries(LOADS).filter(([part]) => parts.includes(part))) {
    print(`\n${name}: ${load.offeredPerSecond} messages of ${load.bytes} bytes are offered each second.`);
    print(formatRow('instances', 'messages/s', 'repeats', 'dead letters', 'out of order'));
    for (const instances of INSTANCES) {
      const current = await runSeeds(runStream, load, instances);
      print(formatRow(String(instances), ...Object.values(current)));
      const isSharedFifo = load.program === 'fifo' && instances > 1;
      const released = isSharedFifo ? await runSeeds(runReleased, load, instances) : undefined;
      if (released) print(formatRow(`${instances}, ${RELEASE}`, ...Object.values(released)));
      if (load === FIFO)
        atLeast(`lowest rate of ${instances} × fifo`, Math.min(...current.perSecond), MIN_FIFO_PER_SECOND);
      if (load.callsPerSecond === undefined)
        faults = Math.max(faults, ...current.repeats, ...current.deadLetters, ...current.outOfOrder);
      figures.push({ name, instances, current, released });
    }
  }
  atMost('repeats, dead letters or reordered messages with a healthy store', faults, 0);
  if (missed().length > 0) process.exitCode = 1;
  return { figures, missed: missed() };
}

async function runSeeds(run: RunStream, load: StreamLoad, instances: number): Promise<Row> {
  const results = [];
  for (const seed of SEEDS) results.push(await run(load, { instances, seed, seconds: SECONDS }));
  return {
    perSecond: results.map(({ perSecond }) => perSecond),
    repeats: results.map(({ repeats }) => repeats),
    deadLetters: results.map(({ deadLetters }) => deadLetters),
    outOfOrder: results.map(({ outOfOrder }) => outOfOrder),
  };
}

/** Copies this model into the release, so that it imports the release's functions and library. */
async function loadRelease(): Promise<RunStream> {
  const root = checkOutRelease(commitOf(RELEASE), ['.']);
  cpSync(join(import.meta.dirname, '..'), join(root, 'bench/src'), { recursive: true });
  mkdirSync(join(root, 'node_modules'));
  symlinkSync(join(root, 'shared'), join(root, 'node_modules/pubsub-guarantees'), 'junction');
  const url = pathToFileURL(join(root, 'bench/src/hot-stream/one-stream.ts'));
  return ((await import(url.href)) as Readonly<{ runStream: RunStream }>).runStream;
}
