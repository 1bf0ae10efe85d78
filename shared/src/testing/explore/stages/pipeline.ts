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
      start(machine, publisher, handler) {
        const { clock, newId } = machine;
        const { middleware, queue, task, passes } = delays.start(machine, publisher);
        const ordered = streams.start(machine);
        const documents = withClaimSteps(claims, machine, 'once', runContext);
        const once = defaultDedup(documents, { clock, guardClock: clock, newId });
        const observedHandler = observeHandler(runContext, handler, {
          endsBy: 'ack',
          isLeased: true,
          isTimed: true,
        });
        const handle = guarded(streams.inTurn(observedHandler), {
          publisher,
          deadLetterTopic: DEAD_LETTER_TOPIC,
          retryLater: retryLater(queue, { clock, topic: TOPIC }),
          later: middleware,
          inOrder: ordered.middleware,
          once: (next) => {
            const dedupHandler = once(next);
            return (message, context) =>
              runForMessage(runContext, message, () => dedupHandler(message, context));
          },
        });
        return {
          deliver: deliverTo(handle, machine),
          task,
          passes: [...passes, createSweepPass(ordered, handle.inner, machine)],
        };
      },
      hasWork: () => delays.hasWork() || streams.hasWork(),
    };
  },
});
