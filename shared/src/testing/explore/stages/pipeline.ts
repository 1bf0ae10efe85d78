/** The `pipeline` stage: delayed delivery, ordering and deduplication around one handler, composed as in `guarded`. */
import { memoryDocuments } from '../../../dedup/memory.ts';
import { retryLater } from '../../../delay/retry-later.ts';
import { guarded } from '../../../guarded.ts';
import type { Handler } from '../../../core/handler.ts';
import { TOPIC } from '../messages.ts';
import { DEAD_LETTER_TOPIC } from '../observed.ts';
import { runForMessage, deliverTo, type Stage, observeHandler } from '../stage.ts';
import { openStreams, createSweepPass } from './in-order.ts';
import { openDelays } from './later.ts';
import { withClaimSteps, defaultDedup } from './once.ts';

export const pipelineStage = (): Stage<Handler> => ({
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
        const observedHandler = observeHandler(runContext, handler, {
          endsBy: 'ack',
          isLeased: true,
          isTimed: true,
        });
        const guardedHandler = guarded(streams.inTurn(observedHandler), {
          publisher,
          deadLetterTopic: DEAD_LETTER_TOPIC,
          retryLater: retryLater(queue, { clock, topic: TOPIC }),
          later: middleware,
          inOrder: streamDelivery.middleware,
          once: (next) => {
            const dedupHandler = dedupMiddleware(next);
            return (message, context) =>
              runForMessage(runContext, message, () => dedupHandler(message, context));
          },
        });
        return {
          deliver: deliverTo(guardedHandler, simulatedProcess),
          task,
          passes: [...passes, createSweepPass(streamDelivery, guardedHandler.inner, simulatedProcess)],
        };
      },
      hasWork: () => delays.hasWork() || streams.hasWork(),
    };
  },
});
