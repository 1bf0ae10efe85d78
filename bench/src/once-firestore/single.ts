/**
 * Measures the latency of one delivery at a time, alternating between the deduplication middleware and the get-then-set
 * baseline.
 */
import { randomUUID } from 'node:crypto';
import { median } from '../median.ts';
import { messageOf, type Way } from './strategies.ts';

/** Median times in milliseconds: until the handler starts, for a whole new message, and for a duplicate. */
export type Single = Readonly<{ beforeMs: number; wholeMs: number; duplicateMs: number }>;
export type Pair = Readonly<{ ours: Single; theirs: Single }>;

/** Delivers each message twice with both strategies, alternating which strategy goes first. */
export async function inTurn(ours: Way, theirs: Way, messages: number): Promise<Pair> {
  const [mine, other] = [measured(ours), measured(theirs)];
  for (let index = 0; index < messages; index += 1) {
    const id = randomUUID();
    for (const { once } of index % 2 === 0 ? [mine, other] : [other, mine]) await once(id);
  }
  return { ours: mine.medians(), theirs: other.medians() };
}

function measured(way: Way): Readonly<{ once(id: string): Promise<void>; medians(): Single }> {
  const times = { before: [] as number[], whole: [] as number[], duplicate: [] as number[] };
  return {
    async once(id) {
      const { beforeMs, wholeMs } = await way(messageOf(id));
      if (beforeMs === undefined) throw new Error(`the handler of ${id} did not run`);
      times.before.push(beforeMs);
      times.whole.push(wholeMs);
      const again = await way(messageOf(id));
      if (!again.isDuplicate || again.beforeMs !== undefined) throw new Error(`${id} ran twice`);
      times.duplicate.push(again.wholeMs);
    },
    medians: () => ({
      beforeMs: median(times.before),
      wholeMs: median(times.whole),
      duplicateMs: median(times.duplicate),
    }),
  };
}
