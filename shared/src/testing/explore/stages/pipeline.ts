/** The `pipeline` stage: delayed delivery, ordering and deduplication around one handler, composed as in `guarded`. */
import { memoryDocuments } from '../../../dedup/memory.ts';
import { retryLater } from '../../../delay/retry-later.ts';
import { guarded } from '../../../guarded.ts';
import type { Handler } from '../../../core/handler.ts';
import { TOPIC } from '../messages.ts';
import { DEAD_LETTER_TOPIC } from '../observed.ts';
import { aboutMessage, deliverTo, type Stage, watched } from '../stage.ts';
import { openStreams, sweepOf } from './in-order.ts';
import { openDelays } from './later.ts';
import { claimSteps, dedupOver } from './once.ts';

export const pipelineStage = (): Stage<Handler> => ({
  open(ground) {
    const claims = memoryDocuments({ clock: ground.world.clock });
    const delays = openDelays(ground);
    const streams = openStreams(ground);
    return {
      start(machine, publisher, handler) {
        const { clock, newId } = machine;
        const { middleware, queue, task, passes } = delays.start(machine, publisher);
        const ordered = streams.start(machine);
        const documents = claimSteps(claims, machine, 'once', ground);
        const once = dedupOver(documents, { clock, guardClock: clock, newId });
        const watching = watched(ground, handler, { endsBy: 'ack', isLeased: true, isTimed: true });
        const handle = guarded(streams.inTurn(watching), {
          publisher,
          deadLetterTopic: DEAD_LETTER_TOPIC,
          retryLater: retryLater(queue, { clock, topic: TOPIC }),
          later: middleware,
          inOrder: ordered.middleware,
          once: (next) => {
            const claimed = once(next);
            return (message, context) => aboutMessage(ground, message, () => claimed(message, context));
          },
        });
        return {
          deliver: deliverTo(handle, machine),
          task,
          passes: [...passes, sweepOf(ordered, handle.inner, machine)],
        };
      },
      hasWork: () => delays.hasWork() || streams.hasWork(),
    };
  },
});
