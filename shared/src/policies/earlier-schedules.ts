/** Recognizes the work that a consumer stored before it gained `debounce` or `latest`. */
import { ATTRIBUTE, occurrenceMsOf } from '../core/attributes.ts';
import { rulesOf, withRules } from '../core/delivery-rules.ts';
import type { Context } from '../core/handler.ts';
import type { Message } from '../core/message.ts';
import { annotateIfRoom, outgoing } from '../publish/annotate.ts';
import type { Ledger } from '../schedules/ledger.ts';

/** An occurrence of another consumer's schedule also returns, after a retry or a burst, so only its entry can tell. */
export async function isOwnOccurrence(
  ledger: Ledger,
  { attributes }: Message,
  context: Context,
): Promise<boolean> {
  if (!context.isReturn || occurrenceMsOf(attributes) === undefined) return false;
  const [id = ''] = String(attributes[ATTRIBUTE.dedupId]).split('/');
  const { entry } = await ledger.read(id);
  return entry?.ref.consumer === context.consumer && entry.ref.source === context.source;
}

/** Tells newest wins to run the occurrence unchecked. */
export const asOwnOccurrence = (context: Context): Context =>
  withRules(context, { ...rulesOf(context), isOwnOccurrence: true });

/** Marks a message that starts to wait under newest wins, so that `hasWaited` is false when it returns. */
export function asNewWait(message: Message): Message {
  const marks = [{ [ATTRIBUTE.retryAttempt]: '0' }];
  return {
    ...message,
    attributes: annotateIfRoom(outgoing('-', message, message.attributes), marks).attributes,
  };
}

/** Whether the message returns from the delay queue without a mark. Desk also uses the return topic, and writes attempt 0. */
export function hasWaited({ attributes }: Message, { isReturn }: Context): boolean {
  const attempt = attributes[ATTRIBUTE.retryAttempt];
  return (
    isReturn === true && (attempt === undefined ? ATTRIBUTE.deliveredAfter in attributes : attempt !== '0')
  );
}
