/**
 * Imports schedules into a `delay` function, in the overload model at a fifth of its size. Meanwhile, Desk's worker
 * gets a dead letter every 20 seconds and its sweep every minute. Storing a dead letter is one call of the store.
 */
import { createStores } from '../../../appengine/src/stores.ts';
import { CHANGE_SUBSCRIPTION } from '../../../shared/src/config/index.ts';
import { sleep } from '../../../shared/src/core/clock.ts';
import { contextFor } from '../../../shared/src/core/context.ts';
import { silent as log } from '../../../shared/src/core/log.ts';
import type { Message } from '../../../shared/src/core/message.ts';
import { ack, outcomeOf } from '../../../shared/src/core/outcome.ts';
import { delay } from '../../../shared/src/delay/delay.ts';
import { boundedCalls } from '../../../shared/src/firestore/calls.ts';
import type { TaskQueue } from '../../../shared/src/tasks/task-queue.ts';
import { randomFrom } from '../../../shared/src/testing/engine/random.ts';
import { heapClock } from '../due-burst/heap-clock.ts';
import { CloudRun, type Reply } from '../overload/cloud-run.ts';
import { MAX_INSTANCES } from '../overload/deployment.ts';
import { LATENCY_MS, limitedStore } from '../overload/limited-store.ts';
import { PushSubscription } from '../overload/push-subscription.ts';
import type { Scale } from '../overload/scale.ts';
import { limitedAdapters } from '../overload/store-ports.ts';
import { deployWorker } from './worker.ts';

const CONSUMER = 'later';
const SUBSCRIPTIONS = 'projects/demo-bench/subscriptions';
const SOURCE = `${SUBSCRIPTIONS}/${CONSUMER}-push`;
const PUBLISHES_PER_SECOND = 5_000;
const MAX_SECONDS = 30_000;
/** Each instance keeps its 80 request slots, because the worker's limit on slow writes depends on them. */
const FIFTH: Scale = {
  load: (fullSize) => fullSize / 5,
  instances: (fullSize) => fullSize / 5,
  route: ([first]) => first,
};

export type ImportResult = Readonly<{
  /** Until the consumer has acknowledged every schedule, and until the worker has. */
  importSeconds: number;
  noticeSeconds: number;
  /** The longest time from a publish to its ack, which the backlog alerts watch. */
  oldestScheduleSeconds: number;
  oldestNoticeSeconds: number;
  oldestDeadLetterSeconds: number;
  /** Each of them opens an alert. */
  refusedSweeps: number;
}>;

export async function runImport(
  schedules: number,
  callsPerSecond: number,
  hasNotices = true,
): Promise<ImportResult> {
  const clock = heapClock(Date.UTC(2030, 0));
  const store = limitedStore(clock, randomFrom(1), { callsPerSecond, whenBusy: 'queues' }, FIFTH);
  const adapters = limitedAdapters(clock, store);
  const queue: TaskQueue = { overheadBytes: 0, create: () => sleep(clock, LATENCY_MS).then(() => 'created') };
  const handlers = Array.from({ length: FIFTH.instances(MAX_INSTANCES) }, () => {
    const { ledger } = createStores('bench', adapters, clock);
    return delay(queue, { clock, ledger, topic: 'projects/demo-bench/topics/due' })(async () => ack());
  });
  const consumer = new CloudRun(clock, handlers, FIFTH);
  const calls = boundedCalls({ clock });
  const worker = deployWorker({
    clock,
    scale: FIFTH,
    ledger: await adapters.ledger({ collection: 'bench-schedules', clock }),
    consumer: CONSUMER,
    source: SOURCE,
    keepDeadLetter: () => calls.call('write of a dead letter', () => store(() => ack())),
  });

  const subscribe = (subscription: string, receive: (message: Message) => Reply, maxBackoffMs?: number) => {
    const seconds = { oldest: 0, last: 0 };
    const pushes = new PushSubscription(
      clock,
      async ({ message: { messageId: id, attributes, publishTime: text } }) => {
        const publishTime = new Date(text);
        const reply = await receive({ id, data: Buffer.alloc(0), attributes, publishTime, subscription });
        seconds.oldest = Math.max(seconds.oldest, Math.round((clock.now() - publishTime.getTime()) / 1_000));
        seconds.last = Math.round(clock.monotonic() / 1_000);
        return reply;
      },
      FIFTH,
      undefined,
      maxBackoffMs,
    );
    return { pushes, seconds };
  };
  const main = subscribe(SOURCE, (message) =>
    consumer.request(async (handle) => {
      const context = contextFor(clock, { consumer: CONSUMER, source: SOURCE, log });
      return { status: (await handle(message, context).catch(outcomeOf)).kind === 'ack' ? 204 : 503 };
    }),
  );
  const changeBackoffMs = CHANGE_SUBSCRIPTION.backoffSeconds * 1_000;
  const changes = subscribe(`${SUBSCRIPTIONS}/${CONSUMER}-schedule-changes`, worker.push, changeBackoffMs);
  const deadLetters = subscribe(`${SUBSCRIPTIONS}/${CONSUMER}-dead-letters`, worker.push);

  let [unpublished, refusedSweeps] = [FIFTH.load(schedules), 0];
  const isImporting = (): boolean =>
    unpublished + main.pushes.counts.unacked + changes.pushes.counts.unacked > 0;
  for (let second = 0; isImporting() || deadLetters.pushes.counts.unacked > 0; second += 1) {
    if (second === MAX_SECONDS) throw new Error(`The import took more than ${MAX_SECONDS} seconds.`);
    for (let count = 0; count < FIFTH.load(PUBLISHES_PER_SECOND) && unpublished > 0; count += 1) {
      const attributes = { scheduleKey: `key-${(unpublished -= 1)}`, delay: '20d' };
      for (const { pushes } of hasNotices ? [changes, main] : [main]) pushes.publish('', attributes);
    }
    if (isImporting() && second % 20 === 0) deadLetters.pushes.publish('', {});
    if (isImporting() && second % 60 === 30)
      void worker.sweep().then(({ status }) => (refusedSweeps += Number(status >= 300)));
    await clock.advanceTo(clock.now() + 1_000);
  }
  return {
    importSeconds: main.seconds.last,
    noticeSeconds: changes.seconds.last,
    oldestScheduleSeconds: main.seconds.oldest,
    oldestNoticeSeconds: changes.seconds.oldest,
    oldestDeadLetterSeconds: deadLetters.seconds.oldest,
    refusedSweeps,
  };
}
