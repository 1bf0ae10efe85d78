/** Runs the work of a relay pass concurrently, with time limits, so that one failure does not stop the rest. */
import { forEachWithConcurrency } from '../async/pool.ts';
import { withTimeoutSignal } from '../async/time-limit.ts';
import type { Clock } from '../core/clock.ts';
import { codeOf, textOf } from '../core/errors.ts';
import type { Log } from '../core/log.ts';

/** The signal and the deadline that end a relay pass early. */
export type PassContext = Readonly<{
  signal: AbortSignal;
  /**
   * When the pass ends, on the monotonic clock (`performance.now()`). Publishes in flight are awaited. Default: none.
   */
  deadline?: number;
}>;

/** How many streams and unordered rows are published at once. */
const CONCURRENCY = 8;

export const runInParallel = (
  jobs: readonly ((() => Promise<unknown>) | undefined)[],
  isOver?: () => boolean,
): Promise<void> =>
  forEachWithConcurrency(
    CONCURRENCY,
    jobs.filter((job) => job !== undefined),
    (job) => job(),
    isOver,
  );

/** Runs `work` with a signal that is aborted with the pass's, at its deadline, or after `limitMs`. */
export const runWithPassDeadline = <Result>(
  clock: Clock,
  { signal, deadline = Infinity }: PassContext,
  limitMs: number,
  work: (deadlineSignal: AbortSignal) => Promise<Result>,
): Promise<Result> => withTimeoutSignal(clock, Math.min(limitMs, deadline - clock.monotonic()), signal, work);

/** If `work` rejects, logs and counts the error and returns undefined. The next pass tries again. */
export async function tryOrLog<Result>(
  log: Log,
  fields: Readonly<Record<string, string>>,
  onFailure: (error: unknown) => void,
  work: () => Promise<Result>,
): Promise<Result | undefined> {
  try {
    return await work();
  } catch (error) {
    onFailure(error);
    const failureFields = { event: 'outbox_relay_failed', code: codeOf(error), error: textOf(error) };
    log.warn('Could not relay outbox rows. A later pass will try again.', { ...fields, ...failureFields });
    return undefined;
  }
}
