/**
 * Delayed retries. If a handler returns `retry` with `after`, the message returns through the delay queue and its
 * topic. The delivery is acknowledged, so the wait uses none of the subscription's delivery attempts.
 *
 * The task is stored after inner claims are released and before the acknowledgment. After a crash between those steps,
 * the message is redelivered at once and also returns after the delay, with the same `dedupId`. If the task cannot be
 * created, the message is nacked as usual.
 */
import { ATTRIBUTE, LONGEST_DELAY_SECONDS } from '../core/attributes.ts';
import { type Clock, systemClock } from '../core/clock.ts';
import { type Duration, toMilliseconds } from '../core/duration.ts';
import {
  codeOf,
  ConfigError,
  countsAsAttempt,
  PermanentError,
  optionError,
  textOf,
  TransientError,
} from '../core/errors.ts';
import type { Context, Handler, Middleware } from '../core/handler.ts';
import { hashOf } from '../core/hash.ts';
import type { Message } from '../core/message.ts';
import { ack, deadLetter, type Outcome, retry } from '../core/outcome.ts';
import { traitsOf } from '../core/traits.ts';
import type { PayloadStore } from '../payload/payload-store.ts';
import { dedupIdOf, withDedupId } from '../publish/identity.ts';
import { logOutcome } from '../receive/deliver.ts';
import { ATTR, count } from '../telemetry/instruments.ts';
import { observeStage } from '../telemetry/stages.ts';
import { withTraceContext } from '../telemetry/trace-context.ts';
import { encodeTask } from '../tasks/claim-check.ts';
import { messageKey } from '../tasks/compose-delayed.ts';
import { MAX_TASK_BYTES, checkTaskBytes, checkAboveOverhead } from '../tasks/task-options.ts';
import { ageOf, backoffByAge } from './age-backoff.ts';
import { attemptOf, rescheduledMessage } from './reschedule.ts';
import type { TaskQueue } from '../tasks/task-queue.ts';
import { scheduleTimeFor } from '../tasks/timing.ts';
import {
  checkOptions,
  clock as checkClock,
  durationFrom,
  fullTopic,
  payloads as checkPayloadStore,
  required,
  taskQueue as checkTaskQueue,
  integer,
} from '../core/options.ts';

export type RetryLaterOptions = Readonly<{
  /** Default: the system clock. */
  clock?: Clock;
  /** The topic through which the message returns, as `projects/…/topics/…`. The republisher must allow it. */
  topic: string;
  /**
   * The number of failed attempts after which a message is dead-lettered as `RETRIES_EXHAUSTED` (default 100, at least
   * 1). Store, target and deployment failures do not count.
   */
  maxAttempts?: number;
  /**
   * The retry delay if another delivery is processing the message, from `0ms` to ten years (default: none, and the
   * message is nacked).
   */
  inProgress?: Duration;
  /**
   * The retry delay after `TRANSACTION_CONTENTION` or `SAGA_STEP_BUSY`, from `0ms` to ten years (default: none, and the
   * message is nacked).
   */
  contention?: Duration;
  /** Stores messages that are too large for a task (default: none, and such messages are nacked). */
  payloads?: PayloadStore;
  /** The size limit of a task in bytes (default 102,400, at most 1,048,576). */
  maxTaskBytes?: number;
}>;

const DEFAULT_MAX_ATTEMPTS = 100;
/** Ten years, the limit of the `delay` attribute. */
const MAX_RETRY_DELAY = `${LONGEST_DELAY_SECONDS}s` as const;

/**
 * Returns middleware that retries a message after the delay that its handler requests. Throws ConfigError for an
 * invalid option.
 *
 * A message with a `sequence` is not rescheduled, because it would leave a gap or break the order of your subscription.
 * The exceptions are `guarded` with `debounce` or `latest`, and a `guarantees()` subscriber without `inOrder`. There
 * the message loses its sequence attributes, unless a selector reads them.
 *
 * `guarded` puts it in the right position. If you compose middleware yourself, place it inside `deadLettering` and
 * outside `dedup`, `inbox` and ordering, which must release the message first.
 *
 * A message whose claim, saga, stream or counter record is unreadable or missing is rescheduled for up to a day, even
 * with a `sequence`. A nack would slow down every other key of a push subscription.
 *
 * @example
 * const handler = guarded(book, {
 *   publisher,
 *   deadLetterTopic: 'dead-letters',
 *   retryLater: retryLater(queue, { topic: 'projects/shop/topics/orders', maxAttempts: 10, inProgress: '30s' }),
 * });
 */
export function retryLater(queue: TaskQueue, options: RetryLaterOptions): Middleware {
  return retryLaterWithBackoff(queue, options, []);
}

/**
 * Also reschedules the handler's failures that request no delay. Failure number n waits for entry n of `backoffMs`, and
 * the failure after the last entry is a dead letter. With an empty list, such failures are nacked.
 */
export function retryLaterWithBackoff(
  queue: TaskQueue,
  options: RetryLaterOptions,
  backoffMs: readonly number[],
): Middleware {
  checkTaskQueue('queue', queue);
  checkOptions<RetryLaterOptions>(options, {
    clock: checkClock,
    topic: required(fullTopic),
    maxAttempts: integer(1),
    inProgress: durationFrom('0ms', MAX_RETRY_DELAY),
    contention: durationFrom('0ms', MAX_RETRY_DELAY),
    payloads: checkPayloadStore,
    maxTaskBytes: checkTaskBytes,
  });
  const {
    clock = systemClock(),
    topic,
    maxAttempts = DEFAULT_MAX_ATTEMPTS,
    maxTaskBytes = MAX_TASK_BYTES,
    payloads,
  } = options;
  checkAboveOverhead(maxTaskBytes, queue);
  const { inProgress = '0ms', contention = '0ms' } = options;
  const defaultDelays: DefaultDelays = {
    inProgressMs: toMilliseconds(inProgress, 'inProgress'),
    contentionMs: toMilliseconds(contention, 'contention'),
  };

  /** Returns the task's name. */
  const reschedule = async (
    message: Message,
    context: Context,
    delayMs: number,
    attempt: number,
  ): Promise<string> => {
    // A clock that is behind must not cut the pause short: the message was published before now.
    const { publishTime, assumedPublishTime } = message;
    const publishedMs = assumedPublishTime === undefined ? publishTime.getTime() : -Infinity;
    const dueTimeMs = Math.ceil(Math.max(clock.now(), publishedMs) + delayMs);
    // Use the message ID, not `dedupId`, so that a retried dead letter does not collide with its earlier task names.
    const key = messageKey(message, context);
    const untracedMessage = rescheduledMessage(message, context, attempt);
    const tracedAttributes = withTraceContext({ ...untracedMessage, topic }, message.attributes).attributes;
    const delayedMessage = {
      key,
      topic,
      dueTimeMs,
      scheduleTimeMs: scheduleTimeFor(dueTimeMs, clock.now()),
      attempt,
      hop: 0,
      message: { ...untracedMessage, attributes: tracedAttributes },
    };
    const task = await encodeTask(delayedMessage, { queue, payloads, maxTaskBytes, plain: untracedMessage });
    // The name omits the due time, which changes on redelivery, so that one attempt creates one task.
    const name = hashOf('retry later', key, topic, String(attempt));
    const limits = { deadline: context.deadline, signal: context.signal };
    const createResult = await queue.create({ ...task, name }, limits);
    context.log.info('rescheduled', {
      messageId: message.id,
      task: name,
      topic,
      dueTimeMs,
      attempt,
      answer: createResult,
    });
    return name;
  };

  const middleware =
    (next: Handler, { withoutSequence } = traitsOf(next)): Handler =>
    async (message, context) => {
      // Set `dedupId` before the inner claim, because the message returns with a new ID.
      const identifiedMessage = withDedupId(message, dedupIdOf(message, context));
      const outcome = await next(identifiedMessage, context);
      if (outcome.kind !== 'retry') return outcome;
      const brokenRecordBackoffMs = brokenRecordDelayMs(message, outcome.error, clock.now());
      const requestedMs = brokenRecordBackoffMs ?? retryDelayMs(outcome, defaultDelays);
      // The failures of the handler's own clients count too, as they would among Pub/Sub's delivery attempts.
      const usesBackoff = requestedMs === 0 && backoffMs.length > 0 && countsAsAttempt(outcome.error, true);
      if (
        (requestedMs === 0 && !usesBackoff) ||
        (brokenRecordBackoffMs === undefined && isInStreamOrSchedule(message, !withoutSequence))
      )
        return outcome;
      // The delivery has already ended, so Pub/Sub will redeliver the message.
      if (context.signal.aborted) return outcome;
      // An ack would complete the outer claim, and the returning message would be dropped as a duplicate.
      if (context.fencingToken !== undefined) return retry(middlewareOrderError(outcome.error));
      const previousAttempts = attemptOf(message);
      const isCountedAttempt =
        usesBackoff || (brokenRecordBackoffMs === undefined && countsAsAttempt(outcome.error));
      const attempt = isCountedAttempt ? previousAttempts + 1 : previousAttempts;
      const delayMs = usesBackoff ? backoffMs[previousAttempts] : requestedMs;
      if (delayMs === undefined || (isCountedAttempt && attempt >= maxAttempts))
        return deadLetter(retriesExhaustedError(attempt, outcome.error));
      try {
        const task = await reschedule(
          withoutSequence?.(identifiedMessage) ?? identifiedMessage,
          context,
          delayMs,
          attempt,
        );
        // The receiver sees only an ack, so it would never log this failure.
        if (usesBackoff) logOutcome(message, outcome, context.log, { task, attempt });
      } catch (error) {
        const fields = { messageId: message.id, code: codeOf(error), error: textOf(error) };
        context.log.warn('Could not reschedule the message. Pub/Sub will redeliver it instead.', fields);
        return outcome;
      }
      if (brokenRecordBackoffMs !== undefined) {
        const fields = { messageId: message.id, code: codeOf(outcome.error), error: textOf(outcome.error) };
        context.log.error(
          'Rescheduled the message, because a record that it needs is unreadable or missing. Repair the record.',
          fields,
        );
      }
      count('rescheduled', { [ATTR.consumer]: context.consumer, [ATTR.reason]: codeOf(outcome.error) });
      return ack('scheduled');
    };
  return (next) => observeStage('later', middleware(next));
}

/** The delays for failures that request none. 0 means a normal nack. */
type DefaultDelays = Readonly<{ inProgressMs: number; contentionMs: number }>;

/** Failures that were caused by competing transactions. */
const CONTENTION_CODES: ReadonlySet<string> = new Set(['TRANSACTION_CONTENTION', 'SAGA_STEP_BUSY']);

/** Returns 0 if no delay was requested. Throws ConfigError for an invalid delay. */
function retryDelayMs({ error, after }: Outcome & { kind: 'retry' }, defaultDelays: DefaultDelays): number {
  if (after !== undefined) durationFrom('0ms', MAX_RETRY_DELAY)('after', after);
  return after === undefined ? delayForError(error, defaultDelays) : toMilliseconds(after, 'after');
}

function delayForError(error: unknown, { inProgressMs, contentionMs }: DefaultDelays): number {
  if (!(error instanceof TransientError)) return 0;
  const { code } = error;
  const contentionDelayMs = CONTENTION_CODES.has(code) ? contentionMs : 0;
  const requestedMs =
    error.retryAfterMs ?? (code === 'IN_PROGRESS_ELSEWHERE' ? inProgressMs : contentionDelayMs);
  if (requestedMs > LONGEST_DELAY_SECONDS * 1_000)
    throw optionError('retryAfterMs', requestedMs, `at most ${MAX_RETRY_DELAY}`);
  // NaN, for example from a missing Retry-After header, asks for no delay.
  return requestedMs > 0 ? requestedMs : 0;
}

/** Failures of one key that last until an operator repairs its record. */
const BROKEN_RECORD_CODES: ReadonlySet<string> = new Set([
  'COUNTER_MISSING',
  'UNREADABLE_SAGA',
  'UNREADABLE_STATE',
  'UNREADABLE_STEP',
  'UNRECOGNISED_CLAIM',
]);
/** Older messages are nacked, so that the subscription's dead-letter policy applies in the end. */
const MAX_BROKEN_RECORD_AGE_MS = 86_400_000;
/** Below the default `gap.timeout`: after the repair, all messages of a stream return before a gap can be skipped. */
const MAX_BROKEN_RECORD_DELAY_MS = 120_000;

/** Returns undefined for other failures. A stream in this state has no progress to fall behind, so no gap opens. */
function brokenRecordDelayMs(message: Message, error: unknown, nowMs: number): number | undefined {
  const isScheduled = message.attributes[ATTRIBUTE.scheduleKey] !== undefined;
  if (
    !BROKEN_RECORD_CODES.has(codeOf(error)) ||
    isScheduled ||
    ageOf(message, nowMs) > MAX_BROKEN_RECORD_AGE_MS
  )
    return undefined;
  return toMilliseconds(backoffByAge(message, nowMs, MAX_BROKEN_RECORD_DELAY_MS), 'pause');
}

/** Returns whether the message belongs to a stream or a schedule, where republishing would change its position. */
const isInStreamOrSchedule = ({ attributes }: Message, keepsOrder: boolean): boolean =>
  (keepsOrder && attributes[ATTRIBUTE.sequence] !== undefined) ||
  attributes[ATTRIBUTE.scheduleKey] !== undefined;

const middlewareOrderError = (cause: unknown): ConfigError =>
  new ConfigError(
    'RETRY_LATER_INSIDE_A_LEASE',
    'retryLater runs inside middleware that holds a lease on the message. Place it outside dedup, inbox and ordering.',
    { cause },
  );

const retriesExhaustedError = (attempts: number, cause: unknown): PermanentError =>
  new PermanentError(
    'RETRIES_EXHAUSTED',
    `The message failed ${attempts} times. Last error: ${textOf(cause)}`,
    {
      cause,
    },
  );
