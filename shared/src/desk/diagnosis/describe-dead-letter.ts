/** The history of one dead letter, as Look up reports it. It has no message data. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { hashOf } from '../../core/hash.ts';
import type { Message } from '../../core/message.ts';
import type { AuditRecord } from '../core/audit.ts';
import { rangeOf, type Records } from '../core/records.ts';
import {
  applyEdit,
  type DeadLetter,
  findDeadLetter,
  isReplaced,
  type Send,
} from '../dead-letters/dead-letter.ts';
import { readEnvelope } from '../dead-letters/envelope.ts';
import { findStandingSend, isAbandoned, readSends } from '../dead-letters/sends.ts';
import type { Plan } from '../plans/plan.ts';
import { type Identifier, publishTimeOf } from './lookup.ts';
import { isoTime } from './status.ts';

/** An operator's action. Each field is undefined if no record has it. */
type Change = Readonly<{ at: string | undefined; by: string | undefined; plan: string | undefined }>;

export type FoundDeadLetter = Pick<
  DeadLetter,
  'id' | 'consumer' | 'state' | 'reason' | 'error' | 'attempts'
> &
  Readonly<{
    publishedAt: string | undefined;
    firstSeenAt: string;
    lastSeenAt: string;
    /** The number with which it failed, if it belongs to a stream. */
    number: number | undefined;
    isEdited: boolean;
    /** Whether a copy with edited data was retried in its place. */
    isReplaced: boolean;
    /** The last change by an operator, if the audit still links it to the dead letter. */
    changed: Change | undefined;
    /** Its retries, oldest first. */
    sends: readonly Change[];
    /** Whether its last retry has not returned to this dead letter, whatever its state is now. */
    isSent: boolean;
    /** Whether it is open because that retry had no result. */
    isAbandoned: boolean;
    /** Its IDs after its edits. Empty if it was never retried. */
    sentAs: readonly Identifier[];
  }>;

function numberOf({ attributes }: Message): number | undefined {
  const text = attributes[ATTRIBUTE.sequence] ?? '';
  return /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}

function identifiersOf(message: Message): readonly Identifier[] {
  const { [ATTRIBUTE.dedupId]: dedupId, [ATTRIBUTE.sequenceKey]: sequenceKey } = message.attributes;
  const number = numberOf(message);
  return [
    ...(dedupId ? [{ dedupId }] : []),
    ...(sequenceKey && number !== undefined ? [{ sequenceKey, number }] : []),
  ];
}

/** Returns the original of an edited copy, unless the copy has failed too. */
async function findOriginal(records: Records, { id, versions = [], attempts }: DeadLetter) {
  const [originalId = id] = versions;
  const original = originalId === id ? undefined : (await findDeadLetter(records, originalId))?.value;
  return original?.attempts === attempts ? original : undefined;
}

export async function describeDeadLetter(
  records: Records,
  letter: DeadLetter,
  envelope: Message | undefined,
): Promise<FoundDeadLetter> {
  const { id, consumer, state, reason, error, attempts, edits } = letter;
  const sends = await readSends(records, letter);
  const standingSend = findStandingSend(letter, sends);
  const original = await findOriginal(records, letter);
  const failedMessage = (original && (await readEnvelope(records, original))) ?? envelope;
  return {
    id,
    consumer,
    state,
    reason,
    error,
    attempts,
    publishedAt: envelope && publishTimeOf(envelope),
    firstSeenAt: isoTime(letter.firstSeenMs),
    lastSeenAt: isoTime(letter.lastSeenMs),
    number: failedMessage && numberOf(failedMessage),
    isEdited: edits.length > 0 || isReplaced(letter) || original !== undefined,
    isReplaced: isReplaced(letter),
    changed: state === 'open' ? undefined : await readChange(records, letter.plan, id),
    sends: await Promise.all(sends.map((send) => describeSend(records, send))),
    isSent: standingSend !== undefined,
    isAbandoned: standingSend !== undefined && isAbandoned(letter, standingSend),
    sentAs: envelope && sends.length > 0 ? identifiersOf(edits.reduce(applyEdit, envelope)) : [],
  };
}

async function describeSend(records: Records, { plan, atMs }: Send): Promise<Change> {
  const change = await readChange(records, plan);
  return { at: atMs === undefined ? change?.at : isoTime(atMs), by: change?.by, plan };
}

/** A bulk change is audited under its plan, and a single change under the dead letter `id`. */
async function readChange(
  records: Records,
  plan: string | undefined,
  id?: string,
): Promise<Change | undefined> {
  for (const target of [plan, id].filter((each) => each !== undefined)) {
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
