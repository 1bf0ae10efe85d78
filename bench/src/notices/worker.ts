/** Models Desk's worker with its deployed limits. The handler of changes is real, and the caller stores dead letters. */
import type { Clock } from '../../../shared/src/core/clock.ts';
import { contextFor } from '../../../shared/src/core/context.ts';
import type { Handler } from '../../../shared/src/core/handler.ts';
import { silent as log } from '../../../shared/src/core/log.ts';
import type { Message } from '../../../shared/src/core/message.ts';
import { outcomeOf } from '../../../shared/src/core/outcome.ts';
import { parseDescription } from '../../../shared/src/desk/core/description.ts';
import type { Desk } from '../../../shared/src/desk/core/desk.ts';
import { withScheduleChanges } from '../../../shared/src/desk/schedule-changes.ts';
import type { Ledger } from '../../../shared/src/schedules/ledger.ts';
import { CloudRun, type Reply } from '../overload/cloud-run.ts';
import type { Scale } from '../overload/scale.ts';

/** The limit in terraform/modules/desk/worker.tf. Each instance has the 80 request slots of `CloudRun`. */
const MAX_WORKERS = 5;

export type Worker = Readonly<{
  push(message: Message): Reply;
  /** A request that only needs a slot, such as the sweep's. */
  sweep(): Reply;
}>;

export type WorkerParts = Readonly<{
  clock: Clock;
  scale: Scale;
  ledger: Ledger;
  consumer: string;
  /** The full name of the consumer's own subscription. */
  source: string;
  keepDeadLetter: Handler;
}>;

export function deployWorker({
  clock,
  scale,
  ledger,
  consumer,
  source,
  keepDeadLetter,
}: WorkerParts): Worker {
  const [, project = ''] = source.split('/');
  const environment = {
    CONSUMER: consumer,
    SOURCE_SUBSCRIPTION: source,
    TARGET_TOPIC: 'due',
    DEAD_LETTER_TOPIC: `${consumer}-dead-letters`,
    DELAY_QUEUE: `projects/${project}/locations/us-west1/queues/delay`,
  };
  const functions = [{ kind: 'delay', sourceTopic: 'source', environment }];
  const description = parseDescription(JSON.stringify({ version: 1, project, functions }));
  const desk = { description, clock, log, storesOf: () => ({ ledger }) } as unknown as Desk;
  const instances = Array.from({ length: scale.instances(MAX_WORKERS) }, () =>
    withScheduleChanges(desk, keepDeadLetter),
  );
  const service = new CloudRun(clock, instances, scale);
  return {
    push: (message) =>
      service.request(async (handle) => {
        const outcome = await handle(message, contextFor(clock, { consumer, log })).catch(outcomeOf);
        return { status: outcome.kind === 'ack' ? 204 : 503 };
      }),
    sweep: () => service.request(async () => ({ status: 204 })),
  };
}
