/**
 * Loads a task's payload before the message is published or dead-lettered, and marks the payload as done afterwards.
 *
 * A crash before the mark causes a repeat with the same `dedupId`. A failed mark only keeps the payload in storage
 * until it expires.
 */
import { ATTRIBUTE } from '../core/attributes.ts';
import { codeOf, textOf } from '../core/errors.ts';
import type { Log } from '../core/log.ts';
import type { PayloadStore } from '../payload/payload-store.ts';
import { loadPayload } from '../tasks/claim-check.ts';
import type { Delayed } from '../tasks/task-body.ts';

export type MessageLoader = Readonly<{
  /**
   * Returns the task with its full message, or undefined if an earlier run finished it. Throws the errors of `load` in
   * claim-check.ts.
   */
  load(delayed: Delayed, log: Log): Promise<Delayed | undefined>;
  /** Call it after the publish or dead letter is confirmed and recorded in the ledger. Never rejects. */
  done(delayed: Delayed, log: Log): Promise<void>;
}>;

const PAYLOAD_LOST_CODES: ReadonlySet<string> = new Set([
  'PAYLOAD_MISSING',
  'PAYLOAD_DAMAGED',
  'UNREADABLE_MESSAGE',
]);

/** Returns whether the payload is permanently unavailable. */
export const isPayloadLost = (error: unknown): boolean => PAYLOAD_LOST_CODES.has(codeOf(error));

/** Debounce sets these attributes on the task after the payload is stored. */
const TIME_ATTRIBUTES: readonly string[] = [ATTRIBUTE.deliveredAfter, ATTRIBUTE.debounceTime];

function withTaskTimeAttributes(task: Delayed, loadedTask: Delayed): Delayed {
  const timeAttributes = Object.entries(task.message.attributes).filter(([name]) =>
    TIME_ATTRIBUTES.includes(name),
  );
  const attributes = { ...loadedTask.message.attributes, ...Object.fromEntries(timeAttributes) };
  return { ...loadedTask, message: { ...loadedTask.message, attributes } };
}

export function messageLoader(payloads: PayloadStore | undefined): MessageLoader {
  const loadMessage: MessageLoader['load'] = async (delayed, log) => {
    try {
      const loadedTask = await loadPayload(delayed, payloads);
      return loadedTask.payload === undefined || loadedTask.entry === undefined
        ? loadedTask
        : withTaskTimeAttributes(delayed, loadedTask);
    } catch (error) {
      if (codeOf(error) !== 'PAYLOAD_DONE') throw error;
      log.info('An earlier run already finished this task.', {
        topic: delayed.topic,
        originId: delayed.message.id,
      });
      return undefined;
    }
  };

  const markPayloadDone: MessageLoader['done'] = async ({ payload }, log) => {
    if (payload === undefined || payloads === undefined) return;
    try {
      await payloads.done(payload);
    } catch (error) {
      const fields = { payload: payload.id, code: codeOf(error), error: textOf(error) };
      log.warn('Could not mark the payload as done. It stays in storage until it expires.', fields);
    }
  };

  return { load: loadMessage, done: markPayloadDone };
}
