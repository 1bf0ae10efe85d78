/**
 * Finds a message by `dedupId` or message ID where no index has them: among held messages, delayed tasks and failing deliveries.
 * Every scan is bounded, so a miss proves nothing.
 */
import { ATTRIBUTE } from '../../core/attributes.ts';
import type { Message } from '../../core/message.ts';
import { decodeMessage } from '../../core/stored-message.ts';
import { type Delayed, decodeDelayed } from '../../tasks/task-body.ts';
import type { DescribedFunction } from '../core/description.ts';
import { type Desk, streamRefOf } from '../core/desk.ts';
import { type ConsumerStatus, delayedStatus, lookUp, publishTimeOf, scheduleStatus } from './lookup.ts';
import { timeText } from './status.ts';
import { lastErrorText, timesText } from './stream-text.ts';

export type MessageMatcher = (message: Pick<Message, 'id' | 'attributes'>) => boolean;

/** Per state. A held message is read whole and may have almost a megabyte. */
export const MAX_SCANNED_STREAMS = 10;
export const MAX_SCANNED_HELD_MESSAGES = 10;

/** Adds the streams that wait for a retry to a list of due streams. A pause lasts at most ten years. */
export const ALL_DUE_STREAMS_QUERY = { state: 'due', forMs: -315_360_000_000 } as const;

export async function scanHeldMessages(
  desk: Desk,
  consumerConfig: DescribedFunction,
  matchesMessage: MessageMatcher,
): Promise<readonly ConsumerStatus[]> {
  if (consumerConfig.streams === undefined) return [];
  const { consumer } = consumerConfig;
  const { streams } = desk.storesOf(consumerConfig);
  const { source } = streamRefOf(consumerConfig, '');
  for (const query of [{ state: 'waiting' }, { state: 'blocked' }, ALL_DUE_STREAMS_QUERY] as const) {
    const page = await streams.list(consumer, { ...query, limit: MAX_SCANNED_STREAMS });
    for (const { ref } of page.streams.filter(
      (stream) => 'state' in stream && stream.ref.source === source,
    )) {
      for (const { number, message: bytes, payload } of await streams.held(
        ref,
        1,
        MAX_SCANNED_HELD_MESSAGES,
      )) {
        const message = payload === undefined ? decodeMessage(bytes) : undefined;
        if (message === undefined || !matchesMessage(message)) continue;
        const { answers } = await lookUp(desk, { consumer, sequenceKey: ref.key, number });
        return answers.map((status) => ({ ...status, publishedAt: publishTimeOf(message) }));
      }
    }
  }
  return [];
}

export async function scanTasks(
  desk: Desk,
  consumerConfig: DescribedFunction,
  matchesMessage: MessageMatcher,
): Promise<readonly ConsumerStatus[]> {
  const { delays, consumer } = consumerConfig;
  if (delays === undefined) return [];
  const bodies = await Promise.all(
    delays.queues.map(async (queue) => (await desk.cloud.taskBodies?.(queue)) ?? []),
  );
  const tasks = bodies.flat().flatMap(decodeTask);
  const [earliestTask] = tasks
    .filter(({ topic, message }) => topic === delays.topic && matchesMessage(message))
    .toSorted((a, b) => a.dueTimeMs - b.dueTimeMs);
  if (earliestTask === undefined) return [];
  const { message, dueTimeMs } = earliestTask;
  const nowMs = desk.clock.now();
  const taskDetails = { consumer, publishedAt: publishTimeOf(message), messageId: message.id, foundBy: {} };
  // The ledger overrides a task, which stays in its queue after its schedule is moved, replaced or cancelled.
  const entry =
    earliestTask.entry && (await desk.storesOf(consumerConfig).ledger.read(earliestTask.entry.id)).entry;
  if (entry === undefined) {
    const isThrottled = ATTRIBUTE.throttleSlot in message.attributes;
    const isRetry = (isThrottled || ATTRIBUTE.retryAttempt in message.attributes) && dueTimeMs >= nowMs;
    const retryDetails = isRetry && {
      text: `It was ${isThrottled ? 'throttled' : 'rescheduled'}, and will be retried at ${timeText(dueTimeMs)}.`,
    };
    return [{ ...delayedStatus(dueTimeMs, nowMs), ...retryDetails, ...taskDetails }];
  }
  const foundBy = { scheduleKey: entry.ref.key };
  if (entry.delayed === undefined ? entry.state === 'cancelled' : matchesMessage(entry.delayed.message))
    return [{ ...scheduleStatus(entry, nowMs), ...taskDetails, foundBy }];
  const text = 'Its schedule was replaced or moved, so its original task delivers nothing.';
  return [{ state: 'not delivered', text, ...taskDetails, foundBy }];
}

export async function scanFailingMessages(
  { cloud }: Desk,
  { consumer }: DescribedFunction,
  matchesMessage: MessageMatcher,
): Promise<readonly ConsumerStatus[]> {
  const messages = (await cloud.failingMessages?.(consumer)) ?? [];
  return messages
    .filter(({ messageId: id, dedupId }) =>
      matchesMessage({ id, attributes: dedupId === undefined ? {} : { [ATTRIBUTE.dedupId]: dedupId } }),
    )
    .slice(0, 1)
    .map(({ messageId, failures, code, error }) => ({
      consumer,
      state: 'interrupted',
      text: `It has failed ${timesText(failures)} and will be redelivered. ${lastErrorText(code, error)}`,
      messageId,
      foundBy: {},
    }));
}

/** A queue may also hold wake-ups and the tasks of other programs. */
function decodeTask(body: Uint8Array): readonly Delayed[] {
  try {
    return [decodeDelayed(body)];
  } catch {
    return [];
  }
}
