/**
 * Moves a recurring schedule to its consumer's return topic. A `pipeline` that had no return topic, as in release 0.16.0,
 * stored schedules that name its source topic. Every other reader of that topic would receive their occurrences forever.
 *
 * Only the consumer has both topics, so it moves a schedule when an occurrence arrives through the source. The entry keeps
 * its version and its pending occurrence.
 */
import { randomUUID } from 'node:crypto';
import { ATTRIBUTE, occurrenceMsOf } from '../core/attributes.ts';
import { codeOf, textOf } from '../core/errors.ts';
import type { Context, Middleware } from '../core/handler.ts';
import { createEntry, type Rule } from '../schedules/decide.ts';
import { type Entry, isPending } from '../schedules/entry.ts';
import type { Ledger } from '../schedules/ledger.ts';
import { withinLimit } from '../tasks/claim-check.ts';
import { MAX_TASK_BYTES } from '../tasks/task-options.ts';
import type { TaskQueue } from '../tasks/task-queue.ts';

/** `topic` is the full name of the return topic. A failed move only warns, because the next occurrence tries again. */
export function moveRecurrences(
  ledger: Ledger,
  queue: Pick<TaskQueue, 'overheadBytes'>,
  topic: string,
): Middleware {
  const needsMove = (entry: Entry | undefined, { consumer, source }: Context): entry is Entry =>
    entry?.ref.consumer === consumer &&
    entry.ref.source === source &&
    entry.repeat !== undefined &&
    isPending(entry) &&
    entry.delayed?.topic !== topic;

  const moveRule =
    (context: Context, generation: string): Rule<void> =>
    (entry, nowMs) => {
      if (!needsMove(entry, context) || entry.delayed === undefined) return { answer: undefined };
      const delayed = { ...entry.delayed, topic };
      // The queue would reject a task that the longer name pushes over the limit, which would end the schedule.
      if (withinLimit(delayed, { queue, maxTaskBytes: MAX_TASK_BYTES }) === undefined)
        return { answer: undefined };
      // The running task keeps its lease, and writes the next occurrence from this message.
      if (entry.state === 'firing') return { answer: undefined, entry: { ...entry, delayed } };
      // The sweep creates the new task. So does the outdated task when it is due (fire.ts).
      const next = { ...entry, generation, delayed: { ...delayed, entry: { id: delayed.key, generation } } };
      return { answer: undefined, entry: createEntry(next, 'unscheduled', nowMs, entry) };
    };

  const move = async (id: string, context: Context): Promise<void> => {
    // Another consumer's occurrences also arrive through the source, and must not lock its entry.
    if (needsMove((await ledger.read(id)).entry, context))
      await ledger.change(id, moveRule(context, randomUUID()));
  };

  return (next) => async (message, context) => {
    const outcome = await next(message, context);
    if (context.isReturn || occurrenceMsOf(message.attributes) === undefined) return outcome;
    const [id = ''] = String(message.attributes[ATTRIBUTE.dedupId]).split('/');
    await move(id, context).catch((error: unknown) =>
      context.log.warn('Could not move a recurring schedule to the return topic.', {
        messageId: message.id,
        code: codeOf(error),
        error: textOf(error),
      }),
    );
    return outcome;
  };
}
