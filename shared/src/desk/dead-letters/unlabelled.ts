/** Searches the dead letters that the label index does not contain. */
import { forEachWithConcurrency } from '../../async/pool.ts';
import type { Desk } from '../core/desk.ts';
import { rangeOf, type Stored } from '../core/records.ts';
import { DEAD_LETTER_STATES, type DeadLetter } from './dead-letter.ts';
import { readEnvelope } from './envelope.ts';
import { labelsOf } from './labels.ts';

const MAX_SCANNED_DEAD_LETTERS = 2_000;
const SCAN_TIMEOUT_MS = 10_000;
/** Each read transfers up to 512 KiB. */
export const MAX_CONCURRENT_READS = 20;

const SCAN_REMARK =
  'Desk searched only some of the dead letters that an older release stored. Also search for the dedupId or sequenceKey of the message.';

/**
 * Release 0.15.0 stored no labels. Its dead letters are the oldest of their state, or the newest while its worker still
 * runs. So the scan starts at both ends, and stops at a page that has none of them.
 */
export async function scanUnlabelled(
  { records }: Desk,
  remarks: Set<string>,
): Promise<readonly Stored<DeadLetter>[]> {
  const letters = new Map<string, Stored<DeadLetter>>();
  const scanFromEnd = async (state: DeadLetter['state'], isDescending: boolean): Promise<void> => {
    let after: string | undefined;
    for (let limit = 10; letters.size < MAX_SCANNED_DEAD_LETTERS; limit = 100) {
      const query = { ...rangeOf('byTime', `${state}/`), limit, after, isDescending };
      const { items, next } = await records.list<DeadLetter>('dead-letters', query);
      const unseen = items.filter(({ id, value }) => value.labels === undefined && !letters.has(id));
      for (const letter of unseen) letters.set(letter.id, letter);
      if (unseen.length === 0 || next === undefined) return;
      after = next;
    }
    remarks.add(SCAN_REMARK);
  };
  for (const isDescending of [true, false])
    await Promise.all(DEAD_LETTER_STATES.map((state) => scanFromEnd(state, isDescending)));
  return [...letters.values()];
}

/** Computes the missing labels from the stored messages. */
export async function withLabels(
  { records, clock }: Desk,
  letters: readonly DeadLetter[],
  remarks: Set<string>,
) {
  const deadline = clock.monotonic() + SCAN_TIMEOUT_MS;
  const labelled: DeadLetter[] = [];
  await forEachWithConcurrency(MAX_CONCURRENT_READS, letters, async (letter) => {
    if (clock.monotonic() > deadline) return void remarks.add(SCAN_REMARK);
    const envelope = letter.labels === undefined ? await readEnvelope(records, letter) : undefined;
    labelled.push(envelope === undefined ? letter : { ...letter, labels: labelsOf(envelope, letter.edits) });
  });
  return labelled;
}
