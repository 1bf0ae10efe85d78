/**
 * The sweep's pass over timed-out gaps. If nothing can repair or skip a gap, the pass only starts joining streams. Old
 * gaps are then listed at the start and hourly, because each stuck stream would otherwise cost reads every minute.
 */
import { joinTime } from './join-time.ts';
import type { VisitContext } from './mailbox.ts';
import type { StreamPolicy } from './options.ts';
import type { ListedStream, StreamQuery } from './stream-store.ts';
import { createPass } from './sweep-pages.ts';

const FULL_PASS_INTERVAL_MS = 3_600_000;

/** `work` returns false if it failed, so that the next pass lists that stream again. */
type GapPass = (
  context: VisitContext,
  isOver: () => boolean,
  work: (stream: ListedStream) => Promise<boolean>,
) => Promise<void>;

export function createGapPass(policy: StreamPolicy): GapPass {
  const { clock, gapTimeoutMs } = policy;
  const passOver = (range: Pick<StreamQuery, 'withinMs'>) =>
    createPass(policy, { state: 'waiting', forMs: gapTimeoutMs, ...range }, (state) =>
      joinTime(policy, state),
    );
  const [allGaps, recentGaps] = [passOver({}), passOver({ withinMs: gapTimeoutMs + FULL_PASS_INTERVAL_MS })];
  const onlyStartsStreams = policy.repair === undefined && policy.onGap === 'wait';
  /** By consumer, the monotonic time at which the latest complete pass over all gaps began. */
  const fullPassTimes = new Map<string, number>();

  return async (context, isOver, work) => {
    const beganAt = clock.monotonic();
    const sinceFullPassMs = beganAt - (fullPassTimes.get(context.consumer) ?? -Infinity);
    const isFull = !onlyStartsStreams || sinceFullPassMs >= FULL_PASS_INTERVAL_MS;
    let hasFailed = false;
    await (isFull ? allGaps : recentGaps)(context, isOver, async (stream) => {
      if (!(await work(stream))) hasFailed = true;
    });
    if (isFull && !hasFailed && !isOver()) fullPassTimes.set(context.consumer, beganAt);
  };
}
