import { ATTRIBUTE } from '../core/attributes.ts';
import type { Delayed } from '../tasks/task-body.ts';

/** Changes the due time. `deliveredAfter` is updated only if the message had room for it, so the size stays the same. */
export function dueAt(delayed: Delayed, dueTimeMs: number): Delayed {
  const attributes = { ...delayed.message.attributes };
  if (ATTRIBUTE.deliveredAfter in attributes)
    attributes[ATTRIBUTE.deliveredAfter] = new Date(dueTimeMs).toISOString();
  return { ...delayed, dueTimeMs, scheduleTimeMs: dueTimeMs, message: { ...delayed.message, attributes } };
}
