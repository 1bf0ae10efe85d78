/** Recognizes the work that a consumer stored before it gained `debounce` or `latest`. */
import { ATTRIBUTE, occurrenceMsOf, omitAttributes } from '../core/attributes.ts';
import { rulesOf, withRules } from '../core/delivery-rules.ts';
import type { Context, Handler } from '../core/handler.ts';
import type { Message } from '../core/message.ts';
import { isResentAs, resentAs, withoutResendMode } from '../core/resent.ts';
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

/** Tells newest wins that the message is such an occurrence. */
export const asOwnOccurrence = (context: Context): Context =>
  withRules(context, { ...rulesOf(context), isOwnOccurrence: true });

/** The parts that all occurrences of a schedule share. */
export const withoutOccurrenceTime = (message: Message): Message => ({
  ...message,
  publishTime: new Date(0),
  attributes: omitAttributes(message.attributes, [ATTRIBUTE.originPublishTime, ATTRIBUTE.deliveredAfter]),
});

/** Marks a message that starts to wait without a version, so that it is not taken for earlier work when it returns. */
export function asNewWait(message: Message): Message {
  const marks = [resentAs(message, 'unchecked').attributes];
  return {
    ...message,
    attributes: annotateIfRoom(outgoing('-', message, message.attributes), marks).attributes,
  };
}

/** Moves that mark from a returning message to its context, so that the handler does not get it. */
export const passNewWait =
  (next: Handler): Handler =>
  (message, context) =>
    isResentAs(message, 'unchecked')
      ? next(
          withoutResendMode(message, 'unchecked'),
          withRules(context, { ...rulesOf(context), isNewWait: true }),
        )
      : next(message, context);

/** Whether the message returns from the delay queue without that mark. Desk also uses the return topic, and writes attempt 0. */
export function isEarlierWait({ attributes }: Message, context: Context): boolean {
  if (!context.isReturn || rulesOf(context).isNewWait) return false;
  const attempt = attributes[ATTRIBUTE.retryAttempt];
  return attempt === undefined ? ATTRIBUTE.deliveredAfter in attributes : attempt !== '0';
}
