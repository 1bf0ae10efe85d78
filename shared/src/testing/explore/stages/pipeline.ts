/** The `pipeline` stage: delayed delivery, ordering and deduplication around one handler, composed as in `guarded`. */
import { handlerAttributeCheck, MIDDLEWARE_REMEDIES } from '../../../attributes/check.ts';
import { ATTRIBUTE } from '../../../core/attributes.ts';
import { memoryDocuments } from '../../../dedup/memory.ts';
import { retryLater } from '../../../delay/retry-later.ts';
import { guarded } from '../../../guarded.ts';
import type { Handler, Middleware } from '../../../core/handler.ts';
import { markReserving } from '../../../core/lookahead.ts';
import { TOPIC } from '../messages.ts';
import { DEAD_LETTER_TOPIC } from '../observed.ts';
import { runForMessage, deliverTo, type Stage, observeHandler } from '../stage.ts';
import { openStreams, createSweepPass } from './in-order.ts';
import { openDelays } from './later.ts';
import { withClaimSteps, defaultDedup } from './once.ts';

type Guarantees = Readonly<{ later: boolean; inOrder: boolean; once: boolean; ignoresDelays?: boolean }>;

const ALL_GUARANTEES: Guarantees = { later: true, inOrder: true, once: true };

/** A subscriber of an app passes the guarantees that it declares, which may be none. */
export const pipelineStage = ({
  later,
  inOrder,
  once,
  ignoresDelays,
}: Guarantees = ALL_GUARANTEES): Stage<Handler> => ({
  open(runContext) {
    const claims = memoryDocuments({ clock: runContext.world.clock });
    const delays = openDelays(runContext);
    const streams = openStreams(runContext);
    return {
      start(simulatedProcess, publisher, handler) {
        const { clock, newId } = simulatedProcess;
        const { middleware, queue, task, passes } = delays.start(simulatedProcess, publisher);
        const streamDelivery = streams.start(simulatedProcess);
        const documents = withClaimSteps(claims, simulatedProcess, 'once', runContext);
        const dedupMiddleware = defaultDedup(documents, { clock, guardClock: clock, newId });
        const observe = (isLeased: boolean): Handler =>
          observeHandler(runContext, handler, { endsBy: 'ack', isLeased, isTimed: later });
        const [leasedHandler, unleasedHandler] = [observe(true), observe(false)];
        // A stream's lease covers only its numbered messages.
        const observedHandler: Handler = (message, context) =>
          once || (inOrder && message.attributes[ATTRIBUTE.sequence] !== undefined)
            ? leasedHandler(message, context)
            : unleasedHandler(message, context);
        const dedupForMessage: Middleware = (next) => {
          const dedupHandler = dedupMiddleware(next);
          return markReserving((message, context) =>
            runForMessage(runContext, message, () => dedupHandler(message, context)),
          );
        };
        const guardedHandler = guarded(inOrder ? streams.inTurn(observedHandler) : observedHandler, {
          publisher,
          deadLetterTopic: DEAD_LETTER_TOPIC,
          ...(ignoresDelays && {
            attributes: handlerAttributeCheck({
              later,
              inOrder,
              once,
              ignoresDelays,
              remedies: MIDDLEWARE_REMEDIES,
            }),
          }),
          ...(later && { retryLater: retryLater(queue, { clock, topic: TOPIC }), later: middleware }),
          ...(inOrder && { inOrder: streamDelivery.middleware }),
          ...(once && { once: dedupForMessage }),
        });
        return {
          deliver: deliverTo(guardedHandler, simulatedProcess),
          task,
          passes: [
            ...(later ? passes : []),
            ...(inOrder ? [createSweepPass(streamDelivery, guardedHandler.inner, simulatedProcess)] : []),
          ],
        };
      },
      hasWork: () => delays.hasWork() || streams.hasWork(),
    };
  },
});
