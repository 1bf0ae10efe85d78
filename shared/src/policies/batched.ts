/** Collects the concurrent deliveries of one process, and runs one handler for all of them. */
import { onAbort } from '../async/on-abort.ts';
import { batchHandlers, RECEIVER, type ReceiverState } from '../core/batching.ts';
import { type Cancel, type Clock, systemClock } from '../core/clock.ts';
import { type Duration, toMilliseconds } from '../core/duration.ts';
import { refused } from '../core/errors.ts';
import { type Context, noOutcome, type SweepContext } from '../core/handler.ts';
import type { Message } from '../core/message.ts';
import { callable, checkOptions, clock as aClock, durationFrom, required, whole } from '../core/options.ts';
import { isOutcome, type Outcome, retry } from '../core/outcome.ts';

/** A message in a batch. */
export type BatchMessage<Base = Message> = Base &
  Readonly<{
    /** The context of this message's delivery, with its own fencing token. */
    context: Context;
    /** Sets this message's outcome, which takes effect when the handler ends. The last call counts. */
    settle(outcome: Outcome): void;
  }>;

/**
 * Returns the outcome of every message that it has not settled. If it throws, even a PermanentError, those messages
 * are retried. The context has the batch's earliest deadline, and its signal aborts if any delivery is aborted.
 */
export type BatchHandler<Base = Message> = (
  messages: readonly BatchMessage<Base>[],
  context: SweepContext,
) => Promise<Outcome>;

/** The options of `batched`. */
export type BatchOptions = Readonly<{
  /** The largest batch (at least 1). The receiver's `concurrency` also limits it. */
  maxMessages: number;
  /** How long the first message waits for more (`1ms` to `60m`). No message waits more than half of its remaining time. */
  maxWait: Duration;
  /** The receiver's clock (default: the system clock). */
  clock?: Clock;
}>;

export const BATCH_SHAPE = { maxMessages: required(whole(1)), maxWait: required(durationFrom('1ms', '60m')) };

type Delivery<Base> = Readonly<{
  message: Base;
  context: Context;
  resolve(outcome: Outcome): void;
  /** Removes the timer and the listeners of the wait. */
  stopWaiting: Cancel;
}>;

/**
 * Returns a handler for bulk writes. Place it inside `dedup`, so that duplicates never reach a batch. Closing the
 * receiver runs the open batch at once. Throws ConfigError for an invalid option, and the inbox, in-order delivery and
 * newest wins reject the handler.
 *
 * @example
 * const insert = batched(async (messages) => {
 *   await pool.query('INSERT INTO events SELECT unnest($1::text[])', [messages.map(({ data }) => String(data))]);
 *   return ack();
 * }, { maxMessages: 100, maxWait: '200ms' });
 */
export function batched<Base extends Message = Message>(
  handler: BatchHandler<Base>,
  options: BatchOptions,
): (message: Base, context: Context) => Promise<Outcome> {
  callable('handler', handler);
  checkOptions<BatchOptions>(options, { ...BATCH_SHAPE, clock: aClock });
  const { maxMessages, clock = systemClock() } = options;
  const maxWaitMs = toMilliseconds(options.maxWait);
  const open = new Set<Delivery<Base>>();

  function flush(): void {
    const batch = [...open];
    open.clear();
    for (const delivery of batch) delivery.stopWaiting();
    // One abort can end several deliveries, whose listeners may not all have run yet.
    const live = batch.filter(({ context }) => !context.signal.aborted);
    for (const { context, resolve } of batch)
      if (context.signal.aborted) resolve(retry(context.signal.reason));
    void runBatch(handler, live);
  }

  const collect = (message: Base, context: Context & { [RECEIVER]?: ReceiverState }): Promise<Outcome> =>
    new Promise((resolve) => {
      const { signal, deadline, [RECEIVER]: receiver } = context;
      if (signal.aborted) return resolve(retry(signal.reason));
      const waits = [
        clock.after(Math.min(maxWaitMs, (deadline - clock.monotonic()) / 2), flush),
        // `onAbort` keeps a set of callbacks, so each delivery needs its own function.
        receiver && onAbort(receiver.closing, () => flush()),
        onAbort(signal, () => {
          open.delete(delivery);
          delivery.stopWaiting();
          resolve(retry(signal.reason));
        }),
      ];
      const delivery = {
        message,
        context,
        resolve,
        stopWaiting: () => waits.forEach((cancel) => cancel?.()),
      };
      open.add(delivery);
      const isFull = open.size >= Math.min(maxMessages, receiver?.concurrency ?? maxMessages);
      if (isFull || receiver?.closing.aborted) flush();
    });
  batchHandlers.add(collect);
  return collect;
}

/** Never rejects. */
async function runBatch<Base>(handler: BatchHandler<Base>, batch: readonly Delivery<Base>[]): Promise<void> {
  if (batch[0] === undefined) return;
  const { consumer, now, log } = batch[0].context;
  const deadline = batch.reduce((earliest, { context }) => Math.min(earliest, context.deadline), Infinity);
  const signal = AbortSignal.any(batch.map(({ context }) => context.signal));
  const outcomes = new Map<number, Outcome>();
  const messages = batch.map(({ message, context }, index) => ({
    ...message,
    context,
    settle(outcome: Outcome): void {
      if (!isOutcome(outcome)) throw refused('outcome', outcome, 'ack(), retry(error) or deadLetter(error)');
      outcomes.set(index, outcome);
    },
  }));
  let rest: Outcome;
  try {
    rest = sharedOutcome(await handler(messages, { consumer, now, log, deadline, signal }));
  } catch (error) {
    rest = retry(error);
  }
  for (const [index, { resolve }] of batch.entries()) resolve(outcomes.get(index) ?? rest);
}

/** Throws unless `result` can be the outcome of many messages. */
function sharedOutcome(result: unknown): Outcome {
  if (!isOutcome(result)) throw noOutcome(result, false);
  if (result.kind !== 'ack' || result.publish === undefined) return result;
  throw refused(
    'publish',
    result.publish,
    'no messages to publish in the outcome of a whole batch. Pass that outcome to message.settle()',
  );
}
