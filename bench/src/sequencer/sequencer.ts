/**
 * Measures sequence number throughput on one busy key, with publishers in several processes. It compares the sequencer
 * with one transaction per number, and measures the outbox with and without caller transactions. Every run checks that
 * the numbers are 1 to n without duplicates.
 *
 * It runs on the local Firestore server, on that server with 15 ms added per call, and on Google's emulator if it is
 * installed.
 */
import type { Limits } from '../limits.ts';
import { median } from '../median.ts';
import { onFirestores } from '../servers/firestores.ts';
import { type Published, publishing } from './publishing.ts';
import type { WayName } from './strategies.ts';

type Print = (line: string) => void;

export type Sizes = Readonly<{
  rounds: number;
  windowMs: number;
  processes: number;
  publishers: number;
  /** The numbers of concurrent callers to test. Each caller uses its own transaction, and all share one process. */
  callers: readonly number[];
}>;

const DELAYED: Sizes = { rounds: 3, windowMs: 3_000, processes: 4, publishers: 50, callers: [1, 4, 16] };
const PLAIN: Sizes = { ...DELAYED, rounds: 1, windowMs: 2_000 };
// On Google's emulator, conflicting transactions wait for a lock until they time out. The measurement must therefore
// run longer to be meaningful.
const OFFICIAL: Sizes = { ...DELAYED, rounds: 1, windowMs: 10_000, callers: [1, 4] };
const TIMES_PLAIN = 10;

export const sequencerBench = (print: Print): Promise<object> =>
  onFirestores(
    { embedded: PLAIN, delayed: DELAYED, official: OFFICIAL },
    (title, port, sizes, judged) => numbersAt(title, port, sizes, judged, print),
    print,
  );

export async function numbersAt(
  title: string,
  port: number,
  { rounds, windowMs, processes, publishers, callers }: Sizes,
  judged: Limits,
  print: Print,
): Promise<object> {
  print('');
  print(`${title}; numbers of one key a second, ${windowMs / 1_000} s each:`);
  const ours: Published[] = [];
  const plain: Published[] = [];
  const all = { port, processes, publishers, windowMs };
  for (let round = 1; round <= rounds; round += 1) {
    ours.push(await publishing({ ...all, way: 'sequencer' }));
    plain.push(await publishing({ ...all, way: 'plain' }));
  }
  const manner = `${processes} × ${publishers} publishers`;
  for (const one of ours) print(shown(`sequencer, ${manner}`, one));
  for (const one of plain) print(shown(`a transaction each, ${manner}`, one));
  const ratio = perSecond(ours) / perSecond(plain);
  judged.atLeast(`${title}: the sequencer to a transaction each`, ratio, TIMES_PLAIN);
  const failed = ours.reduce((sum, one) => sum + one.failed + one.unanswered, 0);
  judged.atMost(`${title}: publishes that failed with the sequencer`, failed, 0);
  const outbox: Record<string, Published> = {};
  const stated = async (name: string, way: WayName, count: number, each: number): Promise<void> => {
    const one = await publishing({ port, windowMs, way, processes: count, publishers: each });
    outbox[name] = one;
    print(shown(name, one));
  };
  await stated(`outbox without a transaction, ${manner}`, 'sender', processes, publishers);
  for (const count of callers) {
    await stated(`outbox in a caller's transaction, ${count} at once`, 'reserve', 1, count);
  }
  return { ours, plain, ratio: Number(ratio.toFixed(2)), outbox };
}

const perSecond = (rounds: readonly Published[]): number => median(rounds.map((one) => one.perSecond));

function shown(name: string, one: Published): string {
  const open = one.unanswered === 0 ? '' : `, ${one.unanswered} unanswered`;
  const failures = one.failed === 0 ? '' : ` (${one.failure?.slice(0, 60)})`;
  return `  ${name.padEnd(46)}${one.perSecond.toFixed(0).padStart(6)}   ${one.failed} failed${open}${failures}`;
}
