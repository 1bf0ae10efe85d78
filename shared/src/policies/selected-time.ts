/**
 * Combines a selected due time with the publisher's own. A selector never makes a message due earlier than its publisher
 * asked. If the selector reads the publisher's attribute, however, it *converts* that request, for example from
 * milliseconds, and the attribute's plain meaning does not count.
 */
import { findMisspellings } from '../attributes/misspellings.ts';
import { DUE_TIME_ATTRIBUTES, readDeliveryOptions } from '../core/attributes.ts';
import type { Attributes, Message } from '../core/message.ts';
import { ifReadable } from './selector.ts';

/** Returns the attribute `delay` or `deliverAt`, or undefined if the value is absent. */
type DueTimeSelector = (message: Message) => Attributes | undefined;

/** Returns the one attribute that replaces `delay` and `deliverAt`, or undefined if they stay. */
export function selectDueTime(selector: DueTimeSelector, message: Message): Attributes | undefined {
  const names = DUE_TIME_ATTRIBUTES.filter((name) => name in message.attributes);
  if (names.length === 0) return selector(message);
  const { selected, unreadNames } = trackReads(selector, message, names);
  if (selected === undefined) return undefined;
  const { attributes, publishTime } = message;
  // An unreadable value is the publisher's own, and asks for nothing.
  const dueMsOf = (time: Attributes): number =>
    Math.max(readDeliveryOptions({ attributes: time, publishTime }).deliverAtMs ?? 0, publishTime.getTime());
  return unreadNames
    .map((name): Attributes => ({ [name]: attributes[name] ?? '' }))
    .reduce((latest, time) => (dueMsOf(time) > dueMsOf(latest) ? time : latest), selected);
}

/**
 * A recurring schedule's start is optional, and a time for single messages must not pause a series. So the selector can
 * only convert a start that the publisher has put into an attribute, in any spelling.
 */
export function selectStart(selector: DueTimeSelector, message: Message): Attributes | undefined {
  const names = [
    ...DUE_TIME_ATTRIBUTES.filter((name) => name in message.attributes),
    ...findMisspellings(message.attributes)
      .filter(({ meant }) => DUE_TIME_ATTRIBUTES.includes(meant))
      .map(({ name }) => name),
  ];
  if (names.length === 0) return undefined;
  const result = ifReadable(() => trackReads(selector, message, names));
  return result && result.unreadNames.length < names.length ? result.selected : undefined;
}

/** Runs the selector once. Getters show which attributes it reads, because a user's function does not declare them. */
function trackReads(
  selector: DueTimeSelector,
  message: Message,
  names: readonly string[],
): Readonly<{ selected: Attributes | undefined; unreadNames: readonly string[] }> {
  const unreadNames = new Set(names);
  const attributes = { ...message.attributes };
  for (const name of names) {
    const get = (): string | undefined => {
      unreadNames.delete(name);
      return message.attributes[name];
    };
    Object.defineProperty(attributes, name, { get });
  }
  const selected = selector({ ...message, attributes });
  return { selected, unreadNames: [...unreadNames] };
}
