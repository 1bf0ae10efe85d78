/** Measures the calls, peak memory and progress lines of `pubsub-guarantees desk delayed list` on large queues. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startToolkit } from 'pubsub-guarantees-emulator';
import { writeLibrary } from '../../../packaging/src/npm/library.ts';
import { limits } from '../limits.ts';
import { type GeneratedQueue, serveQueue } from './generated-queue.ts';

const LIBRARY = join(import.meta.dirname, '../../../shared');
/** The command as it is published, which does not pay for Node's TypeScript support. */
const CLI = join(LIBRARY, 'dist/cli.js');
const MAX_PEAK_MIB = 256;
const SMALL_BYTES = 300;
/** Such a message just fits into a task. */
const LARGE_BYTES = 98_000;
/** `process.resourceUsage().maxRSS` would start at the parent's value. */
const REPORT_PEAK = `data:text/javascript,
  import { readFileSync } from 'node:fs';
  process.on('exit', () => console.error(readFileSync('/proc/self/status', 'utf8')));`;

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
  await writeLibrary(LIBRARY);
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
    const args = ['--import', REPORT_PEAK, CLI, 'desk', 'delayed', 'list', '--consumer', 'delay', '--json'];
    const env = { ...variables, METADATA_SERVER_DETECTION: 'none', LOCAL_STACK_CONTROL: server.url };
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env, timeout: 1_800_000 });
    const { count } = JSON.parse(stdout) as { count: number };
    if (count !== queue.count) throw new Error(`Expected ${queue.count} messages, but got ${count}.`);
    const peakMib = Math.ceil(Number(/^VmHWM:\s+(\d+)/m.exec(stderr)?.[1]) / 1_024);
    return { calls: server.calls(), peakMib, progress: stderr.match(/^read .* tasks$/gm) ?? [] };
  } finally {
    server.close();
  }
}
