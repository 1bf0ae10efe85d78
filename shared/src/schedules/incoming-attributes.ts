/** Remembers a handler's delayed messages, so that a change of a schedule can recognize its own handler. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { ATTRIBUTE } from '../core/attributes.ts';
import type { Attributes, Message, OutgoingMessage } from '../core/message.ts';
import { markOwnCancellation, type ScheduleOwner } from './cancellation.ts';
import { entryIdOf } from './mark.ts';

const scopes = new AsyncLocalStorage<Readonly<{ delayed: readonly Attributes[]; owner: ScheduleOwner }>>();

export function withIncomingAttributes<Result>(
  messages: readonly Message[],
  owner: ScheduleOwner,
  handle: () => Result,
): Result {
  const delayed = messages
    .filter(({ attributes }) => ATTRIBUTE.deliveredAfter in attributes)
    // A handler may change its message's attributes.
    .map(({ attributes }) => ({ ...attributes }));
  return delayed.length === 0 ? handle() : scopes.run({ delayed, owner }, handle);
}

/** Whether the caller runs in the handler of this delayed message. */
export const isHandling = (attributes: Attributes = {}): boolean =>
  (scopes.getStore()?.delayed ?? []).some((incoming) =>
    [ATTRIBUTE.dedupId, ATTRIBUTE.deliveredAfter].every(
      (name) => name in attributes && incoming[name] === attributes[name],
    ),
  );

/** Whether the caller runs in the handler of a message of this ledger entry. */
export const isHandlingSchedule = (id: string): boolean =>
  (scopes.getStore()?.delayed ?? []).some((incoming) => entryIdOf(incoming) === id);

/** Marks a cancellation if the caller runs in the handler of that schedule. */
export function markIfOwnCancellation(message: OutgoingMessage): OutgoingMessage {
  const scope = scopes.getStore();
  return scope === undefined ? message : markOwnCancellation(message, scope.owner, scope.delayed);
}
