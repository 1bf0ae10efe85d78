/**
 * A subscriber without a guarantee around it, explored as it is: it acknowledges by `message.ack()` and refuses by
 * `message.nack()` or by rejecting. At the stage `plain` it also acknowledges by resolving, as a push endpoint answers 2xx;
 * at the stage `pull` it does not, as a listener of Google's client does not.
 */
import { TransientError } from '../../../core/errors.ts';
import type { Context } from '../../../core/handler.ts';
import type { Message } from '../../../core/message.ts';
import { callable } from '../../../core/options.ts';
import { ack, type Outcome, retry } from '../../../core/outcome.ts';
import type { Machine } from '../machine.ts';
import { type Ground, deliverTo, type Service, type Stage, watched } from '../stage.ts';

/** As Google's client gives one to a listener. */
export type PlainMessage = Message & Readonly<{ ack(): void; nack(): void }>;

/** Any subscriber. What it resolves with is not looked at. */
export type PlainHandler = (message: PlainMessage, context: Context) => unknown;

export const plainStage = (): Stage<PlainHandler> => ({
  open: (ground) => ({
    start(machine, _publisher, handler) {
      callable('what handler returns', handler);
      return plainService(ground, machine, handler);
    },
  }),
});

export const pullStage = (): Stage<PlainHandler> => ({
  open: (ground) => ({
    start(machine, _publisher, listener) {
      callable('what handler returns', listener);
      return plainService(ground, machine, async (message, context) => {
        await listener(message, context);
        // Without an answer the delivery ends at its time limit, and the message comes again.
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
      nack: () => settleNow(retry(new TransientError('NACK', 'the handler has refused it'))),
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
