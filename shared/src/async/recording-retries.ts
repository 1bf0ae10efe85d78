/**
 * Finished work waits for an unavailable store until shortly before its deadline, because giving up repeats the work
 * for certain. Claims, streams and the republisher's schedules share this rule.
 */
import { type Clock, sleep } from '../core/clock.ts';
import { codeOf, textOf } from '../core/errors.ts';
import type { Log, LogFields } from '../core/log.ts';
import { isRehearsedOutage } from '../google/rehearsed-outage.ts';

/** A single lost call is the most common failure, so even a caller that cannot wait gets these retries. */
const PROMPT_RETRIES = 2;
const MIN_BACKOFF_MS = 1_000;
/** The longest default timeout of a store call. */
const CALL_TIMEOUT_MS = 10_000;

/**
 * Returns the backoff before the next attempt to record finished work, or undefined to give up. `attemptMs` is the
 * duration of the failed attempt. `remainingMs` is the time until the deadline, or 0 if the caller cannot wait.
 */
export function recordingBackoffMs(
  failureCount: number,
  attemptMs: number,
  remainingMs: number,
): number | undefined {
  if (failureCount <= PROMPT_RETRIES) return MIN_BACKOFF_MS;
  // A store that fails slowly may be overloaded.
  const backoffMs = Math.max(attemptMs, MIN_BACKOFF_MS);
  // The attempt must have time to fail, because a missed deadline counts as the message's failure, unlike an outage.
  const requiredMs = backoffMs + Math.max(attemptMs, CALL_TIMEOUT_MS);
  return requiredMs < remainingMs ? backoffMs : undefined;
}

/** Call it once for each wait. A process whose slots are all waiting would otherwise log nothing during an outage. */
export const warnOfWaitingRecord = (log: Log, error: unknown, fields: LogFields): void =>
  log.warn('The handler has finished, and is waiting for the store to record its result.', {
    event: 'record_waiting',
    ...fields,
    error: textOf(error),
  });

type Recording = Readonly<{
  /** Monotonic. It is read after each failure, because a delivery's timer can restart. */
  deadline(): number;
  /** If false, only the prompt retries are made. */
  mayWait: boolean;
  context: Readonly<{ log: Log; signal: AbortSignal }>;
  logFields: LogFields;
}>;

/** Calls `record` until it succeeds, so repeating it must be harmless. Rejects with the last attempt's error. */
export async function retryRecording<Value>(
  clock: Clock,
  record: () => Promise<Value>,
  { deadline, mayWait, context, logFields }: Recording,
): Promise<Value> {
  for (let failureCount = 1; ; failureCount += 1) {
    const startedMs = clock.monotonic();
    try {
      return await record();
    } catch (error) {
      if (isRehearsedOutage(error)) throw error;
      const remainingMs = deadline() - clock.monotonic();
      const waitMs = mayWait && codeOf(error) === 'STORE_UNAVAILABLE' ? remainingMs : 0;
      const backoffMs = recordingBackoffMs(failureCount, clock.monotonic() - startedMs, waitMs);
      if (backoffMs === undefined || backoffMs >= remainingMs || context.signal.aborted) throw error;
      if (failureCount === PROMPT_RETRIES + 1) warnOfWaitingRecord(context.log, error, logFields);
      await sleep(clock, backoffMs, context.signal);
    }
  }
}
