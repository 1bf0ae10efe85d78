/**
 * Finds the dead letters whose order under `debounce` or `lastPublished` no data can tell. A retry has a new publish time,
 * and Pub/Sub's own dead letters have also lost their message ID.
 */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { hashOf } from '../../core/hash.ts';
import type { Message } from '../../core/message.ts';
import { forcedId, isStandInId } from '../../publish/position.ts';
import { type Arrival, compareWithNewest, hasUnknownOrder } from '../../schedules/burst-order.ts';
import { isSuperseded } from '../../schedules/burst.ts';
import { entryId } from '../../schedules/entry.ts';
import type { DescribedFunction } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import { type DeadLetter, readOriginalMessage } from './dead-letter.ts';
import { arrivalAt, readKeyVersion, readSelectedValue, selectForRetry } from './policies.ts';
import { prepareForRetry } from './resend-message.ts';

type Contender = Readonly<{ key: string; arrival: Arrival }>;

/** Returns undefined unless the consumer orders the message by its time. */
function contenderOf(receiver: DescribedFunction, message: Message): Contender | undefined {
  if (ATTRIBUTE.scheduleKey in message.attributes) return undefined;
  const breaksTies = receiver.settings.policies.latest?.onTie === 'lastPublished';
  const key =
    readSelectedValue(receiver, 'debounce.key', message) ??
    (breaksTies ? readKeyVersion(receiver, message)?.key : undefined);
  return key === undefined ? undefined : { key, arrival: arrivalAt(receiver, key, message) };
}

export const TIED_IN_PLAN = { class: 'tied', note: 'it ties with another dead letter of this plan' } as const;

/** Whether a retry ties with the newest message of its debounce key. */
export async function tiesWithNewest(
  desk: Desk,
  route: Parameters<typeof selectForRetry>[0],
  letter: DeadLetter,
  message: Message,
): Promise<boolean> {
  if (route.receiver === undefined || !(await isTied(desk, route.receiver, message))) return false;
  if (letter.edits.length === 0) return true;
  // After an edit, the consumer no longer recognizes its own newest message.
  const original = selectForRetry(
    route,
    { ...letter, edits: [] },
    await readOriginalMessage(desk.records, letter),
  );
  return isTied(desk, route.receiver, prepareForRetry(original.message, {}, false));
}

async function isTied(desk: Desk, receiver: DescribedFunction, message: Message): Promise<boolean> {
  const contender = contenderOf(receiver, message);
  if (contender === undefined || !receiver.settings.policies.debounce) return false;
  const { key, arrival } = contender;
  const { consumer, source } = receiver;
  const { entry } = await desk.storesOf(receiver).ledger.read(entryId({ consumer, source, key }));
  if (entry?.burst === undefined) return false;
  if (arrival.rank?.by !== 'version' && isSuperseded(entry, arrival)) return false;
  // The retry has no message ID yet.
  return compareWithNewest(arrival, { atMs: arrival.firstPublishMs, id: '' }, entry).isGuess;
}

/**
 * Returns a function that records the messages of one plan, and tells whether a message ties with an earlier one. The
 * stores cannot show that during the dry run.
 */
export function createPlanTies(): (receiver: DescribedFunction, message: Message) => boolean {
  const arrivalsByPlace = new Map<string, Arrival>();
  return (receiver, message) => {
    const contender = contenderOf(receiver, message);
    if (contender === undefined) return false;
    const { key, arrival } = contender;
    const { rank, position, copyId } = arrival;
    const place = hashOf(receiver.consumer, key, rank?.value ?? '', String(position.atMs));
    const earlier = arrivalsByPlace.get(place);
    if (earlier === undefined || !isStandInId(earlier.position.id)) arrivalsByPlace.set(place, arrival);
    return earlier !== undefined && earlier.copyId !== copyId && hasUnknownOrder(earlier.position, position);
  };
}

/** Lets the message win its tie, because an operator has decided so. A schedule wins by its later publish. */
export function asTieWinner(message: Message, nowMs: number): Message {
  if (ATTRIBUTE.scheduleKey in message.attributes) return message;
  return { ...message, attributes: { ...message.attributes, [ATTRIBUTE.originMessageId]: forcedId(nowMs) } };
}
