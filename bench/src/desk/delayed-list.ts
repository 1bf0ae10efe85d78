/** Measures the calls, peak memory and progress lines of `pubsub-guarantees desk delayed list` on large queues. */
import { startToolkit } from 'pubsub-guarantees-emulator';
import { limits } from '../limits.ts';
import { buildCommand, MAX_PEAK_MIB, runDeskCommand } from './command.ts';
import { type GeneratedQueue, serveQueue } from './generated-queue.ts';

const SMALL_BYTES = 300;
/** Such a message just fits into a task. */
const LARGE_BYTES = 98_000;

export async function delayedList(print: (line: string) => void, size: number): Promise<object> {
  const scaled = (count: number): number => Math.ceil(count * size);
  const queues: Readonly<Record<string, GeneratedQueue>> = {
    small: { count: scaled(100_000), dataBytesOf: () => SMALL_BYTES },
    large: { count: scaled(1_000_000), dataBytesOf: () => SMALL_BYTES },
    // The page size has grown to its maximum when the large tasks begin.
    jumping: {
      count: scaled(10_000),
      dataBytesOf: (index) => (index < scaled(5_000) ? SMALL_BYTES : LARGE_BYTES),
    },
  };
  const judged = limits(print);
  const runs: Record<string, object> = {};
  await buildCommand();
  const toolkit = await startToolkit({ swept: [] });
  try {
    const { control, pubsub, firestore } = toolkit.addresses;
    const description = await (await fetch(`${control}/guarantees.json`)).text();
    const variables = { PUBSUB_EMULATOR_HOST: pubsub, FIRESTORE_EMULATOR_HOST: firestore };
    for (const [name, queue] of Object.entries(queues)) {
      const { progress, ...figures } = await measure(description, queue, variables);
      print(`${name}, ${queue.count} tasks: ${figures.calls} calls, ${progress.length} progress lines`);
      if (progress.length > 0) print(`  from "${progress[0]}" to "${progress.at(-1)}"`);
      judged.atMost(`peak RSS in MiB, ${name}`, figures.peakMib, MAX_PEAK_MIB);
      runs[name] = { tasks: queue.count, ...figures, progressLines: progress.length };
    }
  } finally {
    await toolkit.close();
  }
  if (judged.missed().length > 0) process.exitCode = 1;
  return { runs, missed: judged.missed() };
}

async function measure(description: string, queue: GeneratedQueue, variables: object) {
  const server = await serveQueue(description, queue);
  try {
    const { result, ...figures } = await runDeskCommand(['delayed', 'list', '--consumer', 'delay'], {
      ...variables,
      LOCAL_STACK_CONTROL: server.url,
    });
    const { count } = result as { count: number };
    if (count !== queue.count) throw new Error(`Expected ${queue.count} messages, but got ${count}.`);
    return { calls: server.calls(), ...figures };
  } finally {
    server.close();
  }
}
