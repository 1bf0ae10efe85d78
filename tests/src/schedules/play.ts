/**
 * A fixture with all parts that use one ledger, in virtual time: the delay middleware, the queue, the republisher, the
 * schedules API and the sweep.
 */
import { deadLettering } from '#shared/dead-letter/dead-lettering.ts';
import { delay } from '#shared/delay/delay.ts';
import { type MemoryTasks, memoryTasks } from '#shared/tasks/memory.ts';
import { createRepublish, republish, type RepublishOptions } from '#shared/delay/republish.ts';
import type { Task, TaskQueue } from '#shared/tasks/task-queue.ts';
import { compose } from '#shared/core/compose.ts';
import type { Context, Handler } from '#shared/core/handler.ts';
import { silent } from '#shared/core/log.ts';
import type { Message } from '#shared/core/message.ts';
import { ack, type Outcome } from '#shared/core/outcome.ts';
import type { PayloadStore } from '#shared/payload/payload-store.ts';
import { debounce, type DebounceOptions } from '#shared/policies/debounce.ts';
import { memoryPublisher } from '#shared/testing/memory-publisher.ts';
import { type VirtualClock, virtualClock } from '#shared/testing/virtual-clock.ts';
import type { SweepContext } from '#shared/core/handler.ts';
import { entryId, type LedgerTimes } from '#shared/schedules/entry.ts';
import type { Ledger } from '#shared/schedules/ledger.ts';
import { type MemoryLedger, memoryLedger } from '#shared/schedules/memory.ts';
import { schedules } from '#shared/schedules/schedules.ts';
import { sweepSchedules } from '#shared/schedules/sweep.ts';

export const TOPIC = 'projects/p/topics/out';
export const SOURCE = 'projects/p/subscriptions/in';
export const CONSUMER = 'delay';
export const START = Date.UTC(2030, 0, 1);

export type PlayOptions = Readonly<{
  times?: Partial<LedgerTimes>;
  ledgerFor?: 'keys' | 'all';
  payloads?: PayloadStore;
  /** Replaces the delay stage with debounce on the attribute `key`. */
  debounce?: Pick<DebounceOptions, 'wait' | 'maxWait'> | undefined;
  /** Wraps the ledger for the middleware, the republisher and the sweep. `wrapQueue` does the same for the queue. */
  wrapLedger?: (ledger: MemoryLedger) => Ledger;
  /** Wraps only the republisher's ledger. For the republisher, this overrides `wrapLedger`. */
  wrapFiring?: (ledger: MemoryLedger) => Ledger;
  wrapQueue?: (queue: MemoryTasks) => TaskQueue;
  republisher?: Partial<RepublishOptions>;
  /** Uses the deployed republisher, which reads notices, instead of the library's. */
  isDeployed?: boolean;
  /** The clock skew of the middleware and the republisher. */
  skewMs?: number;
  /** Whether tasks are dispatched when they fall due. Default true. */
  dispatches?: boolean;
}>;

export function play(options: PlayOptions = {}) {
  const clock = virtualClock(START);
  const { skewMs = 0, times = {}, ledgerFor = 'keys', payloads, dispatches = true } = options;
  const worker = { ...clock, now: () => clock.now() + skewMs };
  const memory = memoryLedger({ clock, times });
  const tasks = memoryTasks({ clock });
  const ledger = options.wrapLedger?.(memory) ?? memory;
  const queue = options.wrapQueue?.(tasks) ?? tasks;
  const target = memoryPublisher();
  const dead = memoryPublisher();
  const publishedAt: number[] = [];
  const passed: Message[] = [];
  const next: Handler = async (message) => {
    passed.push(message);
    return ack();
  };
  const stored = payloads === undefined ? {} : { payloads };
  const common = { clock: worker, topic: TOPIC, ledger, ...stored };
  const handler = compose(next, [
    options.debounce === undefined
      ? delay(queue, { ...common, ledgerFor })
      : debounce(queue, { ...common, ...options.debounce, key: 'attribute:key' }),
  ]);
  const context = contextOf(worker);
  const publisher = {
    publish: async (message: Parameters<typeof target.publish>[0]) => {
      publishedAt.push(clock.now());
      return target.publish(message);
    },
  };
  const create: typeof republish = options.isDeployed ? (...args) => createRepublish(...args, 0) : republish;
  const fire = create(
    { publisher, queue, deadLetters: deadLettering(dead, 'dead') },
    {
      allowedTopics: [TOPIC],
      ledger: options.wrapFiring?.(memory) ?? ledger,
      clock: worker,
      log: silent,
      ...stored,
      ...options.republisher,
    },
  );
  const dispatch = ({ body, scheduleTimeMs }: Task, retryCount = 0) =>
    fire({ body, etaMs: scheduleTimeMs, retryCount });
  if (dispatches) tasks.dispatchTo(dispatch);
  const sweep = sweepSchedules(ledger, queue, { clock: worker });

  let ids = 0;
  /** Creates a message with the current time as its publish time. */
  const message = (attributes: Record<string, string>, data = 'hello'): Message => {
    ids += 1;
    return {
      id: String(1_000 + ids),
      data: Buffer.from(data),
      attributes,
      publishTime: new Date(clock.now()),
    };
  };
  return {
    clock,
    memory,
    tasks,
    target,
    dead,
    passed,
    publishedAt,
    message,
    dispatch,
    deliver: (received: Message): Promise<Outcome> => clock.until(handler(received, context)),
    /** Like `deliver`, but does not advance virtual time. Use it for interleavings. */
    handle: (received: Message, given: Partial<Context> = {}): Promise<Outcome> =>
      handler(received, { ...context, ...given }),
    sweep: (given: Partial<SweepContext> = {}) => clock.until(sweep({ ...sweepContext(clock), ...given })),
    schedules: schedules(memory, queue, {
      clock: worker,
      consumer: CONSUMER,
      source: SOURCE,
      topic: TOPIC,
      ...stored,
    }),
    entry: (key: string) => memory.entries().get(entryId({ consumer: CONSUMER, source: SOURCE, key })),
    published: () => target.published.map(({ data }) => Buffer.from(data).toString()),
  };
}

export const reasonOf = (outcome: Outcome): string =>
  outcome.kind === 'ack' ? outcome.reason : `${outcome.kind} ${String((outcome.error as Error).message)}`;

const contextOf = (clock: VirtualClock): Context => ({ ...sweepContext(clock), source: SOURCE });

const sweepContext = (clock: VirtualClock): SweepContext => ({
  consumer: CONSUMER,
  now: () => clock.now(),
  deadline: clock.monotonic() + 10 ** 12,
  signal: new AbortController().signal,
  log: silent,
});
