/** Measures the time and memory that a restarted consumer needs to process many held messages of one stream. */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { StreamStore } from 'pubsub-guarantees/order';
import { firestoreStreams } from 'pubsub-guarantees/order/firestore';
import type { RunningServers } from '../servers/start.ts';
import { heldStream, refOf } from './held-stream.ts';
import { connect } from './clients.ts';

export type CatchUp = Readonly<{ held: number; elapsedMs: number; perMessageMs: number; peakMb: number }>;

const CONSUMER_FILE = fileURLToPath(new URL('./catch-up-consumer.ts', import.meta.url));
/**
 * Node flags that give the consumer the heap it would have in a container of about 256 MiB: a 128 MiB old generation
 * and two 1 MiB semi-spaces (`YoungGenerationSizeFromOldGenerationSize` in V8's `heap.cc`).
 *
 * Both sizes are explicit, because their defaults depend on the machine's memory. A large old generation keeps garbage
 * for a long time, so the process would use more memory than it needs. Default semi-spaces grow to 64 MiB, and V8
 * collects garbage continuously once the old generation has less free space than one semi-space. That happens after a
 * few thousand messages, so it would slow only the long runs.
 */
const FLAGS = ['--conditions=source', '--max-old-space-size=128', '--max-semi-space-size=1'];
const LIMIT_MS = 600_000;

type Caught = Readonly<{ elapsedMs: number; peakMb: number; ran: number }>;

export async function catchUp(servers: RunningServers, held: number): Promise<CatchUp> {
  const world = connect(servers);
  try {
    const store = firestoreStreams(world.firestore);
    await released(store, await heldStream(store, held));
  } finally {
    await world.close();
  }
  const args = [...FLAGS, CONSUMER_FILE, String(servers.firestorePort), String(held + 1)];
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: LIMIT_MS });
  const { elapsedMs, peakMb, ran } = JSON.parse(stdout) as Caught;
  if (ran !== held + 1) throw new Error(`${ran} of ${held + 1} messages ran`);
  return { held, elapsedMs, peakMb, perMessageMs: elapsedMs / held };
}

/**
 * Marks the missing first message as handled, so that the held messages can run. The stream is left ready for a sweep
 * and without a lease, as if its consumer had run out of time.
 */
async function released(store: StreamStore, key: string): Promise<void> {
  const ref = refOf(key);
  const { state, version } = await store.read(ref);
  if (state === undefined) throw new Error('nothing is held');
  const gap = { waitingSince: null, gapAt: null, repairedAt: null };
  const patch = { last: 1, ...gap, readyAt: Date.now(), commit: randomUUID() };
  if ((await store.commit(ref, { version, state }, { patch })) === undefined)
    throw new Error('the stream changed');
}
