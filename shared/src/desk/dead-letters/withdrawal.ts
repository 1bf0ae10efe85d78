/** Withdraws the notice of a change that its consumer will never apply, so that the schedule runs (schedules/notices.ts). */
import { ATTRIBUTE, cancelsSchedule } from '../../core/attributes.ts';
import { libraryCodeOf, PermanentError } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import { entryId } from '../../schedules/entry.ts';
import { releaseHold } from '../../schedules/holds.ts';
import type { Ledger } from '../../schedules/ledger.ts';
import { withdrawalOf } from '../../schedules/notices.ts';
import { isNotReadable } from '../core/deployment.ts';
import type { Desk } from '../core/desk.ts';
import { type DeadLetter, readOriginalMessage } from './dead-letter.ts';

/** With these reasons, the consumer has not judged the change. It has only run out of attempts. */
const UNJUDGED_REASONS = [undefined, 'MAX_DELIVERY_ATTEMPTS', 'RETRIES_EXHAUSTED'];

export const isRejection = (reason: string | undefined): boolean => !UNJUDGED_REASONS.includes(reason);

export async function withdraw(ledger: Ledger, id: string, deadLetter: Message): Promise<void> {
  try {
    await ledger.addNotice?.(id, withdrawalOf(deadLetter));
    await ledger.change(id, releaseHold(ledger.times));
  } catch (error) {
    // The dead letter must still be stored. A worker without access to the ledger has written no notice.
    if (libraryCodeOf(error) !== 'UNREADABLE_ENTRY' && !isNotReadable(error)) throw error;
  }
}

/** A discarded cancellation still counts, because its publisher wants no message. A rejected change is already withdrawn. */
export async function withdrawDiscarded(desk: Desk, letter: DeadLetter): Promise<void> {
  const owner = desk.description.functions.find(({ consumer }) => consumer === letter.consumer);
  if (owner?.delays === undefined || isRejection(letter.reason)) return;
  const message = await readOriginalMessage(desk.records, letter).catch((error: unknown) => {
    if (!(error instanceof PermanentError)) throw error;
  });
  const key = message?.attributes[ATTRIBUTE.scheduleKey];
  if (message === undefined || key === undefined || cancelsSchedule(message.attributes)) return;
  const id = entryId({ consumer: owner.consumer, source: owner.source, key });
  await withdraw(desk.storesOf(owner).ledger, id, message);
}
