/**
 * Debounce on the schedule ledger: each key has one entry, and a newer message replaces it.
 *
 * Publish time decides which message wins. The ledger's clock decides when it is due, so that a backlog collapses like
 * a live burst. An older or redelivered message writes nothing, so it cannot extend the wait.
 */
import { ATTRIBUTE, parseDeliveryOptions } from '../core/attributes.ts';
import { systemClock } from '../core/clock.ts';
import { type Duration, toMilliseconds } from '../core/duration.ts';
import { PermanentError } from '../core/errors.ts';
import type { Middleware } from '../core/handler.ts';
import type { Message } from '../core/message.ts';
import {
  anything,
  checkAtMost,
  checkOptions,
  clock as aClock,
  durationFrom,
  fullTopic,
  ledger as aLedger,
  payloads as somePayloads,
  required,
  taskQueue as aQueue,
} from '../core/options.ts';
import type { DelayOptions } from '../delay/delay.ts';
import { dueAt } from '../delay/due-at.ts';
import { ledgerScheduler } from '../delay/ledger-scheduler.ts';
import type { Retime } from '../schedules/decide.ts';
import type { Ledger } from '../schedules/ledger.ts';
import { checkRoom, MAX_TASK_BYTES, taskBytes } from '../tasks/task-options.ts';
import type { TaskQueue } from '../tasks/task-queue.ts';
import { observeStage } from '../telemetry/stages.ts';
import { parseSelector, readSelector, type Selector } from './selector.ts';

export type DebounceOptions = Pick<DelayOptions, 'clock' | 'maxTaskBytes' | 'payloads'> &
  Readonly<{
    /** Messages with the same key form a burst. A message without the key is dead-lettered. */
    key: Selector;
    /** How long a key must receive no newer message before its last one is delivered (`1ms` to `7d`). */
    wait: Duration;
    /** The longest time from the arrival of a burst's first message to its delivery (`wait` to `7d`). */
    maxWait: Duration;
    /** `projects/…/topics/…`: the consumer's private return topic, which `returnSubscription` is attached to. */
    topic: string;
    /** Keeps one entry per key. The republisher must use the same ledger. */
    ledger: Ledger;
  }>;

/** Each of these asks for a delivery of its own, which debounce could drop or move. */
const CONFLICTING = [ATTRIBUTE.sequence, ATTRIBUTE.delay, ATTRIBUTE.deliverAt, ATTRIBUTE.scheduleKey];

/**
 * Delivers only the last message of each burst, through the republisher and the return topic. A message with its own
 * `sequence`, `delay`, `deliverAt` or `scheduleKey` is dead-lettered. Throws ConfigError for an invalid option.
 *
 * @example
 * const topic = 'projects/shop/topics/search-return';
 * const stage = debounce(queue, { key: 'body:/productId', wait: '30s', maxWait: '5m', topic, ledger });
 */
export function debounce(queue: TaskQueue, options: DebounceOptions): Middleware {
  aQueue('queue', queue);
  checkOptions<DebounceOptions>(options, {
    key: required(anything),
    wait: required(durationFrom('1ms', '7d')),
    maxWait: required(durationFrom('1ms', '7d')),
    topic: required(fullTopic),
    ledger: required(aLedger),
    clock: aClock,
    maxTaskBytes: taskBytes,
    payloads: somePayloads,
  });
  const {
    wait,
    maxWait,
    topic,
    ledger,
    payloads,
    clock = systemClock(),
    maxTaskBytes = MAX_TASK_BYTES,
  } = options;
  checkAtMost(
    { path: 'wait', given: wait, standard: wait },
    { path: 'maxWait', given: maxWait, standard: maxWait },
  );
  checkRoom(maxTaskBytes, queue);
  const key = parseSelector('debounce.key', options.key);
  const waitMs = toMilliseconds(wait);
  const burst = { waitMs, retime: extendBurst(waitMs, toMilliseconds(maxWait)) };
  const schedule = ledgerScheduler(queue, { ledger, clock, topic, maxTaskBytes, payloads, burst });

  return (next) =>
    observeStage('later', async (message, context) => {
      // A due message never has `cancel`. Desk's probe does, and must not reach the handler.
      if (context.isReturn && message.attributes[ATTRIBUTE.cancel] === undefined)
        return next(message, context);
      rejectOwnTiming(message);
      return schedule(message, context, {
        ...parseDeliveryOptions(message),
        scheduleKey: readSelector(key, message),
      });
    });
}

/** A message joins a burst that is still waiting. Once the burst is being delivered, it starts a new one. */
const extendBurst =
  (waitMs: number, maxWaitMs: number): Retime =>
  (fresh, replaced) => {
    const openDeadlineMs = replaced?.state === 'scheduled' ? replaced.burstDeadlineMs : undefined;
    const burstDeadlineMs = Math.min(openDeadlineMs ?? Infinity, Math.ceil(fresh.atMs + maxWaitMs));
    const dueTimeMs = Math.min(Math.ceil(fresh.atMs + waitMs), burstDeadlineMs);
    return { ...fresh, burstDeadlineMs, dueTimeMs, delayed: dueAt(fresh.delayed, dueTimeMs) };
  };

function rejectOwnTiming({ attributes }: Message): void {
  const name = CONFLICTING.find((attribute) => attributes[attribute] !== undefined);
  if (name === undefined) return;
  throw new PermanentError(
    'INVALID_ATTRIBUTE',
    `A debounced message cannot have the attribute ${name}. Remove it, or publish to a consumer without debounce.`,
  );
}
