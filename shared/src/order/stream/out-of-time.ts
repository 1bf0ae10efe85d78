/**
 * Running out of time uses an attempt only if a user's handler is running. A ready-made function has no such handler, so
 * a dependency was slow. Its run ends early enough to record that outage, because an expired lease counts as a crash.
 */
import { TransientError } from '../../core/errors.ts';
import { type Outcome, retry } from '../../core/outcome.ts';

export type Forwarding = Readonly<{ publishTimeoutMs: number }>;

/**
 * Returns the outcome of an abandoned run, or undefined if a user's handler is still running. The retry waits until an
 * abandoned publish has ended. That publish could otherwise arrive after later numbers.
 */
export function outOfTime(forwarding: Forwarding | undefined, hasStarted: boolean): Outcome | undefined {
  if (hasStarted && forwarding === undefined) return undefined;
  return retry(
    new TransientError('TIMED_OUT', 'A store or Pub/Sub was too slow to finish the message in time.', {
      retryAfterMs: forwarding?.publishTimeoutMs ?? 0,
    }),
  );
}
