/**
 * Finds a change of a schedule's key that is newer than its failed message, which names its entry by a mark. The change
 * is in the ledger, or is a dead letter itself. The ledger does not show whether a change moved the reminder or continued
 * a series, so the operator decides.
 */
import { ATTRIBUTE, occurrenceMsOf, readDeliveryOptions } from '../../core/attributes.ts';
import { PermanentError } from '../../core/errors.ts';
import { identifierHash } from '../../core/hash.ts';
import type { Message } from '../../core/message.ts';
import { dueMsOf } from '../../publish/origin.ts';
import { type Entry, highestVersion } from '../../schedules/entry.ts';
import { publishingEntryIdOf } from '../../schedules/mark.ts';
import type { DescribedFunction } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import { type DeadLetter, readEditedMessage } from './dead-letter.ts';
import { applySelectors, featuresOf, needsSelectors } from './policies.ts';
import { PREDICTION_BY_REASON } from './reasons.ts';
import { findValidationError, firstPublishMs } from './resend-message.ts';

/** `isCertain`: the key was canceled before the message was due, so nobody wants that message. */
export type LaterChange = Readonly<{ note: string; isCertain?: boolean }>;

/** The dead letters of one key, in any state. Their index has no order. */
const MAX_KEY_LETTERS = 500;

const noteOf = (isCancel: boolean, atMs: number): string =>
  `its key was ${isCancel ? 'cancelled' : 'scheduled again'} at ${new Date(atMs).toISOString()}`;

/** Rejects if a store fails. */
export async function findLaterChange(
  desk: Desk,
  consumer: string,
  message: Message,
): Promise<LaterChange | undefined> {
  const id = publishingEntryIdOf(message.attributes);
  if (id === undefined) return undefined;
  const candidates = desk.description.functions.filter((each) => mayHaveScheduled(each, consumer));
  for (const candidate of candidates) {
    const { entry } = await desk.storesOf(candidate).ledger.read(id);
    if (entry === undefined) continue;
    // Consumers can share a collection.
    const owner = candidates.find((each) => each.consumer === entry.ref.consumer);
    return findAppliedChange(entry, message) ?? (owner && findFailedChange(desk, owner, entry, message));
  }
  return undefined;
}

/** A subscriber's schedules return only to that subscriber, but a function's go on to other consumers. */
const mayHaveScheduled = ({ consumer, kind, delays }: DescribedFunction, receiver: string): boolean =>
  (delays?.ledger ?? 'off') !== 'off' && (consumer === receiver || kind !== 'subscriber');

/** A new schedule of a recurring key concerns only its later occurrences. */
const isOccurrence = ({ attributes }: Message): boolean => occurrenceMsOf(attributes) !== undefined;

function findAppliedChange(entry: Entry, message: Message): LaterChange | undefined {
  const { atMs } = highestVersion(entry);
  if (isOccurrence(message) || atMs <= firstPublishMs(message)) return undefined;
  return { note: noteOf(entry.state === 'cancelled' || entry.floor !== undefined, atMs) };
}

/** A schedule that was published after the due time is the next message of a series, so it does not count. */
async function findFailedChange(
  desk: Desk,
  owner: DescribedFunction,
  entry: Entry,
  message: Message,
): Promise<LaterChange | undefined> {
  const { key } = entry.ref;
  if (key === undefined) return undefined;
  const versionMs = highestVersion(entry).atMs;
  const dueMs = dueMsOf(message) ?? entry.dueTimeMs ?? 0;
  const changes: (LaterChange & Readonly<{ isCancel: boolean; atMs: number }>)[] = [];
  const letters = await desk.records.withLabel<DeadLetter>(identifierHash(key), MAX_KEY_LETTERS);
  for (const { value: letter } of letters) {
    const isWaiting = letter.state === 'open' || letter.state === 'relaunched';
    if (!isWaiting || letter.consumer !== owner.consumer) continue;
    const change = await readChange(desk, owner, letter);
    if (change?.key !== key) continue;
    const { isCancel, atMs } = change;
    changes.push({ isCancel, atMs, note: `${noteOf(isCancel, atMs)}, by dead letter ${letter.id}` });
  }
  const earlier = changes.filter(({ atMs }) => versionMs < atMs && atMs < dueMs);
  const lateCancel = changes.find(
    (each) => each.isCancel && each.atMs >= versionMs && !earlier.includes(each),
  );
  if (isOccurrence(message)) {
    // A series can be resumed, also by a change that is still in the backlog.
    const last = earlier.toSorted((left, right) => left.atMs - right.atMs).at(-1);
    return last?.isCancel ? last : lateCancel;
  }
  const cancel = earlier.find(({ isCancel }) => isCancel);
  return cancel ? { ...cancel, isCertain: true } : (earlier[0] ?? lateCancel);
}

/** Returns undefined if the consumer would reject the message again, because that leaves the schedule as it is. */
async function readChange({ records }: Desk, owner: DescribedFunction, letter: DeadLetter) {
  const stored = await readEditedMessage(records, letter).catch((error: unknown) => {
    if (!(error instanceof PermanentError)) throw error;
  });
  if (stored === undefined) return undefined;
  const { message } = applySelectors(owner, stored, needsSelectors(letter, stored));
  if (findValidationError(message, featuresOf(owner)) !== undefined) return undefined;
  const { scheduleKey: key, cancel: isCancel = false } = readDeliveryOptions(message);
  if (!isCancel && letter.edits.length === 0 && PREDICTION_BY_REASON.has(letter.reason)) return undefined;
  return { key, isCancel, atMs: firstPublishMs(message) };
}

/** Labels a dead letter that has not passed its consumer's selectors with the key that they will give it. */
export function selectedKeyLabelsOf(
  receiver: DescribedFunction | undefined,
  cause: Pick<DeadLetter, 'reason' | 'hasReturned'>,
  message: Message,
): readonly string[] {
  if (!receiver?.settings.policies.select?.scheduleKey || !needsSelectors(cause, message)) return [];
  try {
    const key = applySelectors(receiver, message, true).message.attributes[ATTRIBUTE.scheduleKey];
    return key === undefined ? [] : [identifierHash(key)];
  } catch {
    // A dead letter must be stored even if the description has a wrong selector.
    return [];
  }
}
