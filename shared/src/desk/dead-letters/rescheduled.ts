/**
 * Finds a change of a one-time schedule's key that is newer than its failed message. The ledger does not show whether
 * that change moved the reminder or continued a series, so the operator decides.
 */
import { occurrenceMsOf } from '../../core/attributes.ts';
import type { Message } from '../../core/message.ts';
import { highestVersion } from '../../schedules/entry.ts';
import { publishingEntryIdOf } from '../../schedules/mark.ts';
import type { DescribedFunction } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import { firstPublishMs } from './resend-message.ts';

/** Returns a note about the change, or undefined if there is none. Rejects if a store fails. */
export async function describeLaterChange(
  desk: Desk,
  consumer: string,
  message: Message,
): Promise<string | undefined> {
  const id = publishingEntryIdOf(message.attributes);
  // A change of a recurring schedule concerns only its later occurrences.
  if (id === undefined || occurrenceMsOf(message.attributes) !== undefined) return undefined;
  for (const owner of desk.description.functions.filter((each) => mayHaveScheduled(each, consumer))) {
    const { entry } = await desk.storesOf(owner).ledger.read(id);
    if (entry === undefined) continue;
    const { atMs } = highestVersion(entry);
    if (atMs <= firstPublishMs(message)) return undefined;
    const isCanceled = entry.state === 'cancelled' || entry.floor !== undefined;
    return `its key was ${isCanceled ? 'cancelled' : 'scheduled again'} at ${new Date(atMs).toISOString()}`;
  }
  return undefined;
}

/** A subscriber's schedules return only to that subscriber, but a function's go on to other consumers. */
const mayHaveScheduled = ({ consumer, kind, delays }: DescribedFunction, receiver: string): boolean =>
  (delays?.ledger ?? 'off') !== 'off' && (consumer === receiver || kind !== 'subscriber');
