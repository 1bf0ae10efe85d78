/**
 * The sweep's pass over timed-out gaps. If nothing can repair or skip a gap, the pass only starts joining streams. Old
 * gaps are then listed at the start and hourly, because each stuck stream would otherwise cost reads every minute.
 */
import { joinTime } from '../plan/join-time.ts';
import type { StreamPolicy } from '../stream/options.ts';
import { isUnstarted, type StreamState } from '../stream/stream-state.ts';
import type { StreamQuery } from '../stream/stream-store.ts';
import { createPass, type Pass } from './sweep-pages.ts';

const FULL_PASS_INTERVAL_MS = 3_600_000;

export function createGapPass(policy: StreamPolicy): Pass {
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
    let isComplete = isFull;
    await (isFull ? allGaps : recentGaps)(context, isOver, async (stream) => {
      // If this attempt to start the stream fails, only another full pass would find it.
      if ('state' in stream && awaitsStart(policy, stream.state))
        isComplete &&=
          stream.nowMs - (stream.state.waitingSince ?? 0) < gapTimeoutMs + FULL_PASS_INTERVAL_MS / 2;
      await work(stream);
    });
    if (isComplete && !isOver()) fullPassTimes.set(context.consumer, beganAt);
  };
}

function awaitsStart(policy: StreamPolicy, state: StreamState): boolean {
  const lacksOpening = policy.counter !== undefined && state.opening === undefined;
  return (
    joinTime(policy, state) !== undefined ||
    (isUnstarted(state) && (lacksOpening || state.last + 1 < policy.start))
  );
}
