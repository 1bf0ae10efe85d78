/** The option `newDedupIds` of an edit: which dead letters get a new `dedupId`, and which ID they get. */
import { ATTRIBUTE, omitAttributes, SEQUENCE_ATTRIBUTES } from '../../core/attributes.ts';
import type { Message } from '../../core/message.ts';
import { contentHash } from '../../order/stream/stored-form.ts';
import type { DescribedFunction } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import type { DeadLetter } from './dead-letter.ts';
import { dedupIdForData } from './dropped.ts';
import { needsSelectors, selectForRetry } from './policies.ts';
import { predictResend } from './resend.ts';

const CHANGED_RETRY_REMARK =
  'Some messages failed for another reason, and their dedupId was then processed with different data. If that was a changed retry of the same event, a new dedupId runs it twice.';
const SHARED_ID_REMARK =
  'Some messages differ only in attributes, so they get one new dedupId and only one of them will run. If they are different events, set each dedupId yourself first.';

export const receiverOf = ({ description }: Desk, { consumer }: DeadLetter): DescribedFunction | undefined =>
  description.functions.find((candidate) => candidate.consumer === consumer);

/** Pub/Sub's own dead letter does not have the `dedupId` that its consumer selects. */
function withSelectedId(desk: Desk, letter: DeadLetter, message: Message): Message {
  if (!needsSelectors(letter, message)) return message;
  const receiver = receiverOf(desk, letter);
  return selectForRetry({ topic: receiver?.returnTopic ?? '', receiver }, letter, message).message;
}

/** Copies of one message get the same new ID, so that only one of them runs. An empty ID marks no copies. */
export const newDedupIdFor = (desk: Desk, letter: DeadLetter, message: Message): string =>
  dedupIdForData(
    withSelectedId(desk, letter, message).attributes[ATTRIBUTE.dedupId] || letter.id,
    message.data,
  );

/** Returns a function for one dry run, which tells whether a dead letter's ID is empty or has a conflict. */
export function createIdCheck(
  desk: Desk,
  addRemark: (text: string) => void,
): (letter: DeadLetter, message: Message) => Promise<boolean> {
  const contentByNewId = new Map<string, string>();
  return async (letter, storedMessage) => {
    const message = withSelectedId(desk, letter, storedMessage);
    if (message.attributes[ATTRIBUTE.dedupId] === '') return true;
    // A stream that has passed the message would hide the conflict.
    const attributes = omitAttributes(message.attributes, SEQUENCE_ATTRIBUTES);
    const { recorded } = await predictResend(desk, receiverOf(desk, letter), { ...message, attributes });
    if (!recorded?.hasOtherData) return false;
    if (letter.reason !== 'DEDUP_CONFLICT') addRemark(CHANGED_RETRY_REMARK);
    const [newId, content] = [newDedupIdFor(desk, letter, storedMessage), contentHash(message)];
    if ((contentByNewId.get(newId) ?? content) !== content) addRemark(SHARED_ID_REMARK);
    contentByNewId.set(newId, content);
    return true;
  };
}
