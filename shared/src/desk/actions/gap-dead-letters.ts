/** Finds an open dead letter among a stream's missing numbers. After a skip, it could never run in its place. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { PermanentError } from '../../core/errors.ts';
import type { StreamDetails } from '../../order/admin.ts';
import type { DescribedFunction } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import { type DeadLetter, readEditedMessage } from '../dead-letters/dead-letter.ts';
import { selectForRetry } from '../dead-letters/policies.ts';
import { readDeadLetterPage } from '../dead-letters/selection.ts';
import { readAllPages } from '../plans/kind.ts';

/** A dead letter's ID, and the place in a stream that its retry would take. */
export type NumberedDeadLetter = Readonly<{
  id: string;
  key: string;
  number: number;
  epoch: string | undefined;
}>;

/** A command outside Desk has no description, and so cannot apply the consumer's selectors. */
type Receiver = DescribedFunction | Readonly<{ consumer: string }>;
type DeadLetterStore = Pick<Desk, 'records'>;

/** Each dead letter is a billed read of its whole message. */
const MAX_SCANNED_DEAD_LETTERS = 1_000;
const NO_FILTER = { group: undefined, error: undefined, from: undefined, to: undefined } as const;

export const isInGap = ({ key, gap, epoch }: StreamDetails, letter: NumberedDeadLetter): boolean =>
  gap !== undefined &&
  letter.key === key &&
  letter.number >= gap.from &&
  letter.number <= gap.to &&
  (letter.epoch ?? epoch) === (epoch ?? letter.epoch);

/** Searches the dead letters that are indexed by the stream's key. */
export async function findDeadLetterInGap(
  desk: DeadLetterStore,
  receiver: Receiver,
  stream: StreamDetails,
): Promise<NumberedDeadLetter | undefined> {
  if (stream.gap === undefined) return undefined;
  for await (const letter of readOpenDeadLetters(desk, receiver, stream.key)) {
    const numberedLetter = await readNumber(desk, receiver, letter);
    if (numberedLetter && isInGap(stream, numberedLetter)) return numberedLetter;
  }
  return undefined;
}

/** The index has another key if an ordering key or a selector names the stream, so only a scan finds such a message. */
export async function scanNumberedDeadLetters(
  desk: Desk,
  receiver: DescribedFunction,
  addRemark: (text: string) => void,
): Promise<readonly NumberedDeadLetter[]> {
  const numberedLetters: NumberedDeadLetter[] = [];
  let scannedCount = 0;
  for await (const letter of readOpenDeadLetters(desk, receiver, undefined)) {
    if (scannedCount === MAX_SCANNED_DEAD_LETTERS) {
      addRemark(
        `${receiver.consumer} has over ${MAX_SCANNED_DEAD_LETTERS} open dead letters. One without a sequenceKey attribute may have a missing number, so resolve them first.`,
      );
      break;
    }
    scannedCount += 1;
    const numberedLetter = await readNumber(desk, receiver, letter);
    if (numberedLetter) numberedLetters.push(numberedLetter);
  }
  return numberedLetters;
}

async function* readOpenDeadLetters(
  { records }: DeadLetterStore,
  { consumer }: Receiver,
  key: string | undefined,
): AsyncGenerator<DeadLetter> {
  const filter = { ...NO_FILTER, consumer, key };
  const pages = readAllPages((page) => readDeadLetterPage(records, 'open', filter, { limit: 200, ...page }));
  for await (const page of pages) yield* page.map(({ value }) => value);
}

/** Returns undefined if the message has no number, or is damaged and so cannot be retried. */
async function readNumber(
  { records }: DeadLetterStore,
  receiver: Receiver,
  letter: DeadLetter,
): Promise<NumberedDeadLetter | undefined> {
  const storedMessage = await readEditedMessage(records, letter).catch((error: unknown) => {
    if (error instanceof PermanentError) return undefined;
    throw error;
  });
  if (storedMessage === undefined) return undefined;
  const { attributes, orderingKey } =
    'settings' in receiver
      ? selectForRetry({ topic: receiver.returnTopic ?? '', receiver }, letter, storedMessage).message
      : storedMessage;
  const key = attributes[ATTRIBUTE.sequenceKey] ?? orderingKey;
  const sequence = attributes[ATTRIBUTE.sequence];
  if (!key || !sequence) return undefined;
  return { id: letter.id, key, number: Number(sequence), epoch: attributes[ATTRIBUTE.sequenceEpoch] };
}
