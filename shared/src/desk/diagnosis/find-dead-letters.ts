/** Finds the dead letters of a message for Look up. The result has no message data. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { PermanentError } from '../../core/errors.ts';
import { hashOf } from '../../core/hash.ts';
import type { Message } from '../../core/message.ts';
import type { AuditRecord } from '../core/audit.ts';
import { rangeOf, type Records } from '../core/records.ts';
import {
  type DeadLetter,
  isReplaced,
  readOriginalMessage,
  DEAD_LETTER_STATES,
} from '../dead-letters/dead-letter.ts';
import type { Plan } from '../plans/plan.ts';
import { publishTimeOf } from './lookup.ts';
import { isoTime } from './status.ts';
import type { MessageMatcher } from './scans.ts';

export type FoundDeadLetter = Pick<
  DeadLetter,
  'id' | 'consumer' | 'state' | 'reason' | 'error' | 'attempts'
> &
  Readonly<{
    publishedAt: string | undefined;
    firstSeenAt: string;
    lastSeenAt: string;
    /** Its number, if it belongs to a stream. */
    number: number | undefined;
    isEdited: boolean;
    /** Whether a copy with edited data was retried in its place. */
    isReplaced: boolean;
    /** The last change by an operator, if the audit still links it to the dead letter. */
    changed: Readonly<{ at: string; by: string; plan: string | undefined }> | undefined;
  }>;

/** Per key and state. */
const MAX_DEAD_LETTERS_PER_KEY = 5;
export const MAX_SCANNED_DEAD_LETTERS = 20;

/** A dead letter is indexed by its `sequenceKey`, `scheduleKey` or `dedupId`, whichever it has first. */
export async function findDeadLettersByKey(
  records: Records,
  key: string,
): Promise<readonly FoundDeadLetter[]> {
  const pages = await Promise.all(
    DEAD_LETTER_STATES.map((state) =>
      records.list<DeadLetter>('dead-letters', {
        ...rangeOf('byKey', `${state}/${hashOf(key)}/`),
        limit: MAX_DEAD_LETTERS_PER_KEY,
        isDescending: true,
      }),
    ),
  );
  const letters = pages.flatMap(({ items }) => items.map(({ value }) => value));
  return Promise.all(
    letters.map(async (letter) =>
      describeDeadLetter(records, letter, await readSinglePartMessage(records, letter)),
    ),
  );
}

/** Searches the newest open dead letters, for a message that is indexed by another of its keys. */
export async function scanDeadLetters(
  records: Records,
  matchesMessage: MessageMatcher,
): Promise<readonly FoundDeadLetter[]> {
  const query = { ...rangeOf('byTime', 'open/'), limit: MAX_SCANNED_DEAD_LETTERS, isDescending: true };
  const { items } = await records.list<DeadLetter>('dead-letters', query);
  const matchingLetters = await Promise.all(
    items.map(async ({ value: letter }) => {
      const message = await readSinglePartMessage(records, letter);
      return message !== undefined && matchesMessage(message)
        ? [await describeDeadLetter(records, letter, message)]
        : [];
    }),
  );
  return matchingLetters.flat();
}

/** Skips a message that is stored in several parts or is damaged. Its dead letter is still reported. */
async function readSinglePartMessage(records: Records, letter: DeadLetter): Promise<Message | undefined> {
  if (letter.parts.length > 0) return undefined;
  return readOriginalMessage(records, letter).catch((error: unknown) => {
    if (error instanceof PermanentError) return undefined;
    throw error;
  });
}

async function describeDeadLetter(
  records: Records,
  letter: DeadLetter,
  message: Message | undefined,
): Promise<FoundDeadLetter> {
  const { id, consumer, state, reason, error, attempts } = letter;
  return {
    id,
    consumer,
    state,
    reason,
    error,
    attempts,
    publishedAt: message && publishTimeOf(message),
    firstSeenAt: isoTime(letter.firstSeenMs),
    lastSeenAt: isoTime(letter.lastSeenMs),
    number: Number(message?.attributes[ATTRIBUTE.sequence]) || undefined,
    isEdited: letter.edits.length > 0 || isReplaced(letter),
    isReplaced: isReplaced(letter),
    changed: state === 'open' ? undefined : await readLastChange(records, letter),
  };
}

/** A bulk change is audited under its plan, and a single change under the dead letter. */
async function readLastChange(
  records: Records,
  { id, plan }: DeadLetter,
): Promise<FoundDeadLetter['changed']> {
  for (const target of plan === undefined ? [id] : [plan, id]) {
    const query = { ...rangeOf('byKey', `${hashOf(target)}/`), limit: 5 };
    const { items } = await records.list<AuditRecord>('audit', { ...query, isDescending: true });
    const record = items.find(({ value }) => target === id || value.action === 'plans apply')?.value;
    if (record !== undefined) return { at: isoTime(record.atMs), by: record.actor, plan };
  }
  // An edited copy has no audit record of its own.
  const storedPlan = plan === undefined ? undefined : (await records.get<Plan>('plans', plan))?.value;
  return storedPlan && { at: isoTime(storedPlan.draftedAtMs), by: storedPlan.draftedBy, plan };
}

const isCopyOf = (copy: FoundDeadLetter, original: FoundDeadLetter): boolean =>
  original.isReplaced &&
  !copy.isReplaced &&
  copy.consumer === original.consumer &&
  copy.firstSeenAt === original.firstSeenAt &&
  copy.publishedAt === original.publishedAt &&
  copy.number === original.number;

/** An edited copy and its original are one message to the user, and only the copy has its current state. */
export const mergeEditedCopies = (letters: readonly FoundDeadLetter[]): readonly FoundDeadLetter[] =>
  letters
    .filter((original) => !letters.some((copy) => isCopyOf(copy, original)))
    .map((copy) =>
      letters.some((original) => isCopyOf(copy, original)) ? { ...copy, isEdited: true } : copy,
    );
