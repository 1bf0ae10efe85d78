/** Applies the `start` option to a stream whose document was created without it. Pure. */
import { hasOnlyErasures } from '../stream/erased-numbers.ts';
import { isUnstarted, NO_GAP, type StreamFields, type StreamState } from '../stream/stream-state.ts';

/** `initial` is the state of a new stream. Returns undefined if the document needs no change. */
export function startFields(
  start: number,
  state: StreamState,
  initial?: StreamState,
): StreamFields | undefined {
  if (initial !== undefined && hasOnlyErasures(state)) {
    const { last, skipped, opening, epoch } = initial;
    if (opening !== undefined) return { last, skipped, opening, epoch };
    if (last > 0) return { last };
  }
  // The stream was created under a start of 1, and can still run number 0 first.
  return start === 0 && state.last === 0 && isUnstarted(state)
    ? { last: -1, zero: 'first', ...NO_GAP }
    : undefined;
}
