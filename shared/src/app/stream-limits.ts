/**
 * Applies `concurrency` and `handlerTimeout` to an ordered subscriber's handler. The receiver limits only deliveries,
 * but a stream's retries and sweeps run held messages without one.
 */
import { onAbort } from '../async/on-abort.ts';
import { Slots } from '../async/slots.ts';
import type { Clock } from '../core/clock.ts';
import { TransientError } from '../core/errors.ts';
import type { Context, Middleware } from '../core/handler.ts';
import { type Outcome, outcomeOf, retry } from '../core/outcome.ts';

type StreamLimits = Readonly<{
  middleware: Middleware;
  /** Retries the messages that wait for a slot, so that none of them starts during a shutdown. */
  stop(): void;
}>;

export function streamLimits(clock: Clock, concurrency: number, timeoutMs: number): StreamLimits {
  const slots = new Slots(concurrency);
  const freeSlot = (): void => slots.free();

  /** Waits for the handler even after its timeout, because the stream must not retry a message that is still running. */
  async function runInSlot(
    runHandler: (context: Context) => Promise<Outcome>,
    context: Context,
  ): Promise<Outcome> {
    const handlerController = new AbortController();
    // The abort frees the slot, so that a hung handler does not keep it.
    const removeSlotReleaseListener = onAbort(handlerController.signal, freeSlot);
    const removeListener = onAbort(context.signal, () => handlerController.abort(context.signal.reason));
    // This code uses no attempt, like every other timeout in a stream.
    const abortOnTimeout = (): void =>
      handlerController.abort(
        new TransientError('TIMED_OUT', `The handler did not finish within ${timeoutMs} ms.`),
      );
    const deadline = Math.min(context.deadline, clock.monotonic() + timeoutMs);
    const cancelTimeout = deadline < context.deadline ? clock.after(timeoutMs, abortOnTimeout) : undefined;
    const outcome = await runHandler({ ...context, deadline, signal: handlerController.signal }).catch(
      outcomeOf,
    );
    cancelTimeout?.();
    removeListener();
    removeSlotReleaseListener();
    if (handlerController.signal.aborted)
      return outcome.kind === 'ack' ? outcome : retry(handlerController.signal.reason);
    freeSlot();
    return outcome;
  }

  return {
    middleware: (next) => async (message, context) => {
      // Delayed messages have a receiver and a limit of their own.
      if (context.isReturn) return next(message, context);
      if (!slots.tryTake() && !(await slots.wait(context.signal)))
        return retry(
          new TransientError(
            'STREAM_BUSY',
            `All ${concurrency} slots of the option concurrency were in use.`,
          ),
        );
      if (!context.signal.aborted)
        return runInSlot((limitedContext) => next(message, limitedContext), context);
      freeSlot();
      return retry(context.signal.reason);
    },
    stop: () => slots.close(),
  };
}
