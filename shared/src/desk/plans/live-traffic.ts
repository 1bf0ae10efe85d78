/** Gives live messages priority: a plan starts no items while one of its consumers is behind. */
import { toMilliseconds } from '../../core/duration.ts';
import { textOf } from '../../core/errors.ts';
import type { Desk } from '../core/desk.ts';
import { presentValue } from '../core/traffic.ts';
import { WAITS } from './kind.ts';
import type { Plan } from './plan.ts';

const ASK_EVERY_MS = 10_000;

/** If the traffic cannot be read, the plan continues at its rate and its note says so. */
type Verdict = Readonly<{ mustWait: boolean; note?: string }>;

const waits = (why: string): Verdict => ({ mustWait: true, note: `waiting because ${why}` });

const unseen = (why: string): Verdict => ({
  mustWait: false,
  note: `cannot check live traffic: ${why}`,
});

export function liveGuard(desk: Desk, { consumers, input }: Plan): () => Promise<Verdict> {
  const maxLiveAge = WAITS.maxLiveAge.parse('maxLiveAge', input['maxLiveAge']);
  const maxLateness = WAITS.maxLateness.parse('maxLateness', input['maxLateness']);
  // Only the kinds that give a function work have the parameter.
  const watched = desk.description.functions.filter(
    ({ consumer }) => 'maxLiveAge' in input && consumers.includes(consumer),
  );
  const ask = async (): Promise<Verdict> => {
    let verdict: Verdict = { mustWait: false };
    for (const described of watched) {
      const { consumer } = described;
      // A figure that cannot be read must not hide the others.
      const read = (figure: 'oldest' | 'lateness'): Promise<number | undefined> =>
        presentValue(desk, described, figure).catch((error: unknown) => {
          verdict = unseen(textOf(error));
          return 0;
        });
      const oldest = await read('oldest');
      if (oldest === undefined) verdict = unseen(`${consumer} has no recent sample`);
      else if (oldest * 1_000 > toMilliseconds(maxLiveAge))
        return waits(`the oldest live message of ${consumer} is older than ${maxLiveAge}`);
      // A queue has no sample while none of its tasks is due.
      const lateness = (await read('lateness')) ?? 0;
      if (lateness * 1_000 > toMilliseconds(maxLateness))
        return waits(`delayed messages of ${consumer} are more than ${maxLateness} late (p95)`);
    }
    return verdict;
  };
  let latest: Readonly<{ atMs: number; verdict: Verdict }> | undefined;
  return async () => {
    if (latest === undefined || desk.clock.monotonic() - latest.atMs >= ASK_EVERY_MS) {
      const verdict = await ask();
      latest = { atMs: desk.clock.monotonic(), verdict };
    }
    return latest.verdict;
  };
}
