/** Runs the real `delay` middleware, sweep and republisher on modeled services, for two consumers that share a queue. */
import { deployedRepublish } from '../../../appengine/src/republish.ts';
import { createStores } from '../../../appengine/src/stores.ts';
import { type Clock, sleep } from '../../../shared/src/core/clock.ts';
import { contextFor } from '../../../shared/src/core/context.ts';
import { codeOf } from '../../../shared/src/core/errors.ts';
import { silent as log } from '../../../shared/src/core/log.ts';
import type { Attributes } from '../../../shared/src/core/message.ts';
import { deadLettering } from '../../../shared/src/dead-letter/dead-lettering.ts';
import { delay } from '../../../shared/src/delay/delay.ts';
import type { Publisher } from '../../../shared/src/publish/publisher.ts';
import { sweepSchedules } from '../../../shared/src/schedules/sweep.ts';
import { randomFrom } from '../../../shared/src/testing/engine/random.ts';
import { CloudRun, type Reply } from '../overload/cloud-run.ts';
import { LATENCY_MS, limitedStore } from '../overload/limited-store.ts';
import type { Scale } from '../overload/scale.ts';
import { limitedAdapters } from '../overload/store-ports.ts';
import { type RatedQueue, ratedQueue } from './rated-queue.ts';

type Consumer = 'reminders' | 'others';
export type Arrival = Readonly<{ data: string; dueMs: number; atMs: number }>;
export type Deployment = Readonly<{
  queue: RatedQueue;
  /** The messages that the republisher has published for each consumer, oldest first. */
  arrivals: Readonly<Record<Consumer, readonly Arrival[]>>;
  /** Passes a delayed message to a consumer. Rejects unless the consumer acknowledges it. */
  send(consumer: Consumer, data: string, attributes: Attributes): Promise<void>;
  /** Resolves even if the store is too busy, because the next sweep retries. */
  sweep(): Promise<unknown>;
}>;

const MAX_REPUBLISHERS = 10;
const topicOf = (name: string): string => `projects/demo-bench/topics/${name}`;

/** All rates and limits shrink with `size`, so a burst that shrinks with it takes about as long as at full size. */
export async function deploy(clock: Clock, size: number, storeCallsPerSecond: number): Promise<Deployment> {
  const random = randomFrom(1);
  const scale: Scale = {
    load: (fullSize) => fullSize * size,
    instances: (fullSize) => fullSize * Math.max(size, 1 / MAX_REPUBLISHERS),
    route: (freeHosts) => random.pick(freeHosts),
  };
  const limit = { callsPerSecond: storeCallsPerSecond, whenBusy: 'queues' } as const;
  const adapters = limitedAdapters(clock, limitedStore(clock, random, limit, scale));

  const arrivals: Record<Consumer, Arrival[]> = { reminders: [], others: [] };
  const arrivalsByTopic = new Map(Object.entries(arrivals).map(([name, list]) => [topicOf(name), list]));
  let lastId = 0;
  const publisher: Publisher = {
    async publish({ topic, data, attributes }) {
      await sleep(clock, LATENCY_MS);
      const dueMs = Date.parse(attributes?.['deliveredAfter'] ?? '');
      arrivalsByTopic.get(topic)?.push({ data: Buffer.from(data).toString(), dueMs, atMs: clock.now() });
      return String(++lastId);
    },
  };

  const queue = ratedQueue(clock, scale, (task): Reply => service.request((handle) => handle(task)));
  const ports = { publisher, queue, deadLetters: deadLettering(publisher, topicOf('dead-letters')) };
  const options = { clock, log, allowedTopics: [...arrivalsByTopic.keys()] };
  const republishers = Array.from({ length: scale.instances(MAX_REPUBLISHERS) }, () =>
    deployedRepublish(ports, { ...options, ...createStores('bench', adapters, clock) }),
  );
  const service = new CloudRun(clock, republishers, scale);

  const ledger = await adapters.ledger({ collection: 'bench-schedules', clock });
  const sweep = sweepSchedules(ledger, queue, { clock });
  const handlerOf = (consumer: Consumer) =>
    delay(queue, { clock, ledger, topic: topicOf(consumer) })(() =>
      Promise.reject(new Error('The message was already due when it was sent.')),
    );
  const handlers = { reminders: handlerOf('reminders'), others: handlerOf('others') };
  return {
    queue,
    arrivals,
    async send(consumer, data, attributes) {
      const publishTime = new Date(clock.now());
      const message = { id: String(++lastId), data: Buffer.from(data), attributes, publishTime };
      const outcome = await handlers[consumer](message, contextFor(clock, { consumer }));
      if (outcome.kind !== 'ack') throw new Error('The message was not scheduled.', { cause: outcome });
    },
    sweep: () =>
      sweep(contextFor(clock, { consumer: 'reminders' })).catch((error: unknown) => {
        if (codeOf(error) !== 'STORE_UNAVAILABLE') throw error;
      }),
  };
}
