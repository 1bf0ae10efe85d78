/** Recognizes the work that a consumer stored before it gained `debounce` or `latest`. Neither accepts new work of this kind. */
import { ATTRIBUTE, occurrenceMsOf } from '../core/attributes.ts';
import type { Context } from '../core/handler.ts';
import type { Message } from '../core/message.ts';

/** An occurrence of another consumer's schedule arrives like any message, and returns from a burst with `debounceTime`. */
export const isOwnOccurrence = ({ attributes }: Message, { isReturn }: Context): boolean =>
  isReturn === true && occurrenceMsOf(attributes) !== undefined && !(ATTRIBUTE.debounceTime in attributes);

/** Whether the message returns from the delay queue. Desk also uses the return topic, and writes attempt 0. */
export function hasWaited({ attributes }: Message, { isReturn }: Context): boolean {
  const attempt = attributes[ATTRIBUTE.retryAttempt];
  return (
    isReturn === true && (attempt === undefined ? ATTRIBUTE.deliveredAfter in attributes : attempt !== '0')
  );
}
