/** A consumer that joins running streams wakes each of them, because one sweep cannot start them all. */
import type { StreamPolicy } from '../stream/options.ts';
import { isUnstarted, type StreamState } from '../stream/stream-state.ts';

/** A wake-up that comes before the gap's timeout does nothing, and the store's clock may be behind. */
const CLOCK_MARGIN_MS = 1_000;

/** Returns when to wake a stream that starts at its first gap's timeout, or undefined for any other stream. */
export function joinTime(
  { startsAtLowest, gapTimeoutMs }: Pick<StreamPolicy, 'startsAtLowest' | 'gapTimeoutMs'>,
  state: StreamState,
): number | undefined {
  if (state.waitingSince === null || !isUnstarted(state)) return undefined;
  const isJoining = startsAtLowest || state.last + 1 < (state.opening ?? 0);
  return isJoining ? state.waitingSince + gapTimeoutMs + CLOCK_MARGIN_MS : undefined;
}
