/**
 * The `plain` and `pull` stages, which run a subscriber without middleware. The handler calls `message.ack()` or
 * `message.nack()`, or rejects. In `plain`, resolving also acknowledges, as in a push endpoint.
 */
import { TransientError } from '../../../core/errors.ts';
import type { Context } from '../../../core/handler.ts';
import type { Message } from '../../../core/message.ts';
import { callable } from '../../../core/options.ts';
import { ack, type Outcome, retry } from '../../../core/outcome.ts';
import type { Machine } from '../machine.ts';
import { type Ground, deliverTo, type Service, type Stage, watched } from '../stage.ts';

/** A message with `ack` and `nack`, like the one that Google's client passes to a listener. */
export type PlainMessage = Message & Readonly<{ ack(): void; nack(): void }>;

/** A handler without middleware. Its resolved value is ignored. */
export type PlainHandler = (message: PlainMessage, context: Context) => unknown;

export const plainStage = (): Stage<PlainHandler> => ({
  open: (ground) => ({
    start(machine, _publisher, handler) {
      callable('The return value of handler', handler);
      return plainService(ground, machine, handler);
    },
  }),
});

export const pullStage = (): Stage<PlainHandler> => ({
  open: (ground) => ({
    start(machine, _publisher, listener) {
      callable('The return value of handler', listener);
      return plainService(ground, machine, async (message, context) => {
        await listener(message, context);
        // Without an ack or nack, the delivery times out and the message is redelivered.
        return new Promise(() => {});
      });
    },
  }),
});

/** What delivers to a handler that has nothing around it. */
export const plainService = (ground: Ground, machine: Machine, handler: PlainHandler): Service => ({
  deliver(delivered, settleNow) {
    const index = ground.indexOf(delivered);
    const message: PlainMessage = {
      ...delivered,
      ack() {
        if (index !== undefined) ground.observed.completed(index);
        settleNow(ack());
      },
      nack: () => settleNow(retry(new TransientError('NACK', 'The handler called nack().'))),
    };
    const own = watched(ground, (given: PlainMessage, context) => run(handler, given, context), {
      endsBy: 'ack',
      isLeased: false,
    });
    return deliverTo((_same, context) => own(message, context), machine)(delivered);
  },
});

async function run(handler: PlainHandler, message: PlainMessage, context: Context): Promise<Outcome> {
  await handler(message, context);
  return ack();
}
