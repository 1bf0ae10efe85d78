/**
 * Compares many concurrent keys with a single key, in one process. Every key has the same message count, arrival
 * pattern and concurrency.
 */
import { median } from '../median.ts';
import { type Cost, costOf } from './cases.ts';
import type { Counted } from './counting-client.ts';
import { all, consumerOn, deliverAll, shuffled } from './streams.ts';

export type Keys = Readonly<{ keys: number; messages: number; window: number; outstanding: number }>;

export type BesideOne = Readonly<{
  one: Cost;
  many: Cost;
  /** The time from the start of the run to a key's last message, in milliseconds. */
  medianMs: number;
  slowestMs: number;
}>;

/** The single key runs several times in sequence, because one run is too short to measure reliably. */
const RUNS_OF_ONE = 4;

export async function manyKeys(counted: Counted, { keys, ...each }: Keys): Promise<BesideOne> {
  const { cost: one } = await delivered(counted, RUNS_OF_ONE, each, false);
  const { cost: many, waits } = await delivered(counted, keys, each, true);
  return { one, many, medianMs: median(waits), slowestMs: Math.max(...waits) };
}

async function delivered(
  { firestore, take }: Counted,
  keys: number,
  { messages, window, outstanding }: Omit<Keys, 'keys'>,
  atOnce: boolean,
): Promise<Readonly<{ cost: Cost; waits: readonly number[] }>> {
  const consumer = consumerOn(firestore);
  const streams = Array.from({ length: keys }, () => consumer.stream());
  const order = shuffled(messages, window);
  await take();
  const begun = performance.now();
  const waits: number[] = [];
  const run = async (stream: (typeof streams)[number]): Promise<void> => {
    await deliverAll(stream, order, outstanding);
    waits.push(performance.now() - begun);
  };
  if (atOnce) await all(streams.map(run));
  else for (const stream of streams) await run(stream);
  const elapsedMs = performance.now() - begun;
  const { operations } = await take();
  const deliveries = streams.reduce((sum, stream) => sum + stream.deliveries(), 0);
  return { cost: costOf(operations, keys * messages, deliveries, elapsedMs), waits };
}
