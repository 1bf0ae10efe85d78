/**
 * Lets a resent saga command run its step only once. Pub/Sub retries the first command, and the orchestrator resends it until a
 * reply arrives. If Pub/Sub also retried each resend, a failing step would run thousands of times.
 *
 * A resend is acknowledged only after the step itself has failed. It is still redelivered after a lease, a write conflict
 * or a failure of the toolkit's own calls, so no reply is lost.
 */
import { onAbort } from '../async/on-abort.ts';
import { type StepRun, stateOf, withState } from '../core/delivery-state.ts';
import { attributeToHandler, countsAsAttempt, libraryCodeOf } from '../core/errors.ts';
import { failureFields } from '../core/failure-fields.ts';
import type { Context, Middleware } from '../core/handler.ts';
import type { Message } from '../core/message.ts';
import { ack, type Outcome, outcomeOf, retry } from '../core/outcome.ts';
import { attemptOf } from '../delay/reschedule.ts';

export const SAGA_ATTEMPT_ATTRIBUTE = 'sagaAttempt';

/**
 * A step with three attempts, which sagas of 0.17.0 have stored, times out after seven minutes. Its two resends are retried
 * five times, so that it still runs in the last of those minutes.
 */
const isEarlyRun = (message: Message): boolean =>
  Number(message.attributes[SAGA_ATTEMPT_ATTRIBUTE]) <= 3 &&
  (message.deliveryAttempt ?? Infinity) + attemptOf(message) <= 5;

/**
 * It changes only the outcome of a handler that calls `trackStep`. The inbox applies it for `participant`, because a
 * step's timeout or rejected commit shows only outside the transaction.
 */
export const runResendOnce: Middleware = (next) => (message, context) => {
  if (!(Number(message.attributes[SAGA_ATTEMPT_ATTRIBUTE]) > 1)) return next(message, context);
  const { signal, log } = context;
  if (signal.aborted) return Promise.resolve(retry(signal.reason));
  const stepRun: StepRun = { state: 'pending' };
  const leaveToOrchestrator = (error: unknown): Outcome => {
    const fields = { messageId: message.id, ...failureFields(error) };
    log.warn(
      'A resent saga command failed, and will not be redelivered. The saga continues to retry.',
      fields,
    );
    return ack('scheduled');
  };
  return new Promise((resolve, reject) => {
    // A hung step never returns an outcome.
    const removeListener = onAbort(signal, () => {
      const isUnfinished = stepRun.state === 'running' || stepRun.state === 'failed';
      const hasTimedOut = isUnfinished && libraryCodeOf(signal.reason) === 'HANDLER_TIMEOUT';
      resolve(hasTimedOut ? leaveToOrchestrator(signal.reason) : retry(signal.reason));
    });
    next(message, withState(context, { stepRun }))
      .catch(outcomeOf)
      .finally(removeListener)
      .then((outcome) => {
        const hasFailed = outcome.kind !== 'ack' && stepRun.state !== 'pending' && !signal.aborted;
        const isLeft =
          hasFailed && countsAsAttempt(outcome.error) && !(outcome.kind === 'retry' && isEarlyRun(message));
        resolve(isLeft ? leaveToOrchestrator(outcome.error) : outcome);
      })
      .catch(reject);
  });
};

/** Runs the user's function, and lets `runResendOnce` tell its failure from a failure before or after its run. */
export async function trackStep<Result>(context: Context, run: () => Promise<Result>): Promise<Result> {
  const { stepRun, timer } = stateOf(context);
  if (stepRun === undefined) return run();
  timer?.awaitOutcome();
  stepRun.state = 'running';
  try {
    const result = await run();
    stepRun.state = 'succeeded';
    return result;
  } catch (thrown) {
    stepRun.state = 'failed';
    const outcome = outcomeOf(thrown);
    if (outcome.kind !== 'ack') attributeToHandler(outcome.error);
    throw thrown;
  }
}
