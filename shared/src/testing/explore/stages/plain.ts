/**
 * The `plain` and `pull` stages, which run a subscriber without middleware. The handler calls `message.ack()` or
 * `message.nack()`, or rejects. In `plain`, resolving also acknowledges, as in a push endpoint.
 */
import { TransientError } from '../../../core/errors.ts';
import type { Context } from '../../../core/handler.ts';
import type { Message } from '../../../core/message.ts';
import { callable } from '../../../core/options.ts';
import { ack, type Outcome, retry } from '../../../core/outcome.ts';
import type { SimulatedProcess } from '../machine.ts';
import { type RunContext, deliverTo, type ProcessHandlers, type Stage, observeHandler } from '../stage.ts';

/** A message with `ack` and `nack`, like the one that Google's client passes to a listener. */
export type PlainMessage = Message & Readonly<{ ack(): void; nack(): void }>;

/** A handler without middleware. Its resolved value is ignored. */
export type PlainHandler = (message: PlainMessage, context: Context) => unknown;

export const plainStage = (): Stage<PlainHandler> => ({
  open: (runContext) => ({
    start(simulatedProcess, _publisher, handler) {
      callable('The return value of handler', handler);
      return plainService(runContext, simulatedProcess, handler);
    },
  }),
});

export const pullStage = (): Stage<PlainHandler> => ({
  open: (runContext) => ({
    start(simulatedProcess, _publisher, listener) {
      callable('The return value of handler', listener);
      return plainService(runContext, simulatedProcess, async (message, context) => {
        await listener(message, context);
        // Without an ack or nack, the delivery times out and the message is redelivered.
        return new Promise(() => {});
      });
    },
  }),
});

/** Creates the service for a handler that has no middleware. */
export const plainService = (
  runContext: RunContext,
  simulatedProcess: SimulatedProcess,
  handler: PlainHandler,
): ProcessHandlers => ({
  deliver(deliveredMessage, settleNow) {
    const index = runContext.indexOf(deliveredMessage);
    const message: PlainMessage = {
      ...deliveredMessage,
      ack() {
        if (index !== undefined) runContext.observed.completed(index);
        settleNow(ack());
      },
      nack: () => settleNow(retry(new TransientError('NACK', 'The handler called nack().'))),
    };
    const observedHandler = observeHandler(
      runContext,
      (receivedMessage: PlainMessage, context) => runAndAck(handler, receivedMessage, context),
      {
        endsBy: 'ack',
        isLeased: false,
      },
    );
    return deliverTo(
      (_delivered, context) => observedHandler(message, context),
      simulatedProcess,
    )(deliveredMessage);
  },
});

async function runAndAck(handler: PlainHandler, message: PlainMessage, context: Context): Promise<Outcome> {
  await handler(message, context);
  return ack();
}
