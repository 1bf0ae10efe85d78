/** Finds the dead letters of a message for Look up, by any of its IDs and in any state. */
import { forEachWithConcurrency } from '../../async/pool.ts';
import { textOf } from '../../core/errors.ts';
import { hashOf, identifierHash } from '../../core/hash.ts';
import { HASH_PATTERN } from '../../core/log.ts';
import type { Desk } from '../core/desk.ts';
import { rangeOf, type Records, type Stored } from '../core/records.ts';
import { DEAD_LETTER_STATES, type DeadLetter, findDeadLetter } from '../dead-letters/dead-letter.ts';
import { readEnvelope } from '../dead-letters/envelope.ts';
import { idLabelsOf, messageIdLabel, numberLabel } from '../dead-letters/labels.ts';
import { readScheduleLinks } from '../dead-letters/other-keys.ts';
import { MAX_CONCURRENT_READS, scanUnlabelled, withLabels } from '../dead-letters/unlabelled.ts';
import { findOtherVersions } from '../dead-letters/versions.ts';
import { describeDeadLetter, type FoundDeadLetter, mergeEditedCopies } from './describe-dead-letter.ts';
import type { Identifier } from './lookup.ts';

type DeadLetterSearch = Readonly<{
  letters: readonly FoundDeadLetter[];
  /** The IDs under which Desk has sent the message. Its consumers' records have these. */
  sentAs: readonly Identifier[];
  /** Why the result may be incomplete. */
  remarks: readonly string[];
}>;

/** Per query. */
const MAX_DEAD_LETTERS = 20;
const DEAD_LETTER_ID_PATTERN = /^[0-9a-f]{24}$/;

const TOO_MANY_REMARK = `More than ${MAX_DEAD_LETTERS} dead letters match, so some may be missing here. Search for a message ID, or list the dead letters of the key.`;

/** In a shell, the `#` of a hash from the log starts a comment. */
export const asLogHashes = (texts: readonly string[]): readonly string[] =>
  texts.map((text) => text.replace(/^#?/, '#')).filter((text) => HASH_PATTERN.test(text));

function labelsFor({ dedupId, scheduleKey, messageId, sequenceKey, number }: Identifier): readonly string[] {
  const texts = [dedupId ?? scheduleKey ?? []].flat();
  return [
    ...texts.map(identifierHash),
    ...asLogHashes(texts),
    ...(messageId === undefined ? [] : [messageIdLabel(messageId)]),
    ...(sequenceKey === undefined || number === undefined ? [] : [numberLabel(sequenceKey, number)]),
  ];
}

export async function findDeadLetters(
  desk: Desk,
  identifiers: readonly Identifier[],
): Promise<DeadLetterSearch> {
  const { records } = desk;
  const remarks = new Set<string>();
  // The status of a schedule already reports a ledger that fails.
  const scheduleLinks = await Promise.all(
    identifiers.flatMap(({ scheduleKey }) =>
      scheduleKey ? readScheduleLinks(desk, scheduleKey, new Set()) : [],
    ),
  );
  const wantedLabels = new Set([
    ...identifiers.flatMap(labelsFor),
    ...scheduleLinks.flatMap(({ labels, inheritedLabels }) => labels.concat(inheritedLabels)),
  ]);
  const keys = new Set(
    identifiers.flatMap((each) => each.dedupId ?? each.scheduleKey ?? each.latestKey ?? []),
  );
  const streamKeys = new Set(identifiers.flatMap(({ sequenceKey }) => sequenceKey ?? []));
  const [byOwnId, byKey, byLabel, ofStreams, unlabelled] = await Promise.all([
    findByOwnId(records, keys),
    findByKey(records, keys, remarks),
    findByLabel(records, wantedLabels, remarks),
    findByKey(records, streamKeys, new Set()),
    scanUnlabelled(desk, remarks),
  ]);
  const withoutIndex = await withLabels(
    desk,
    [...ofStreams, ...unlabelled.map(({ value }) => value)],
    remarks,
  );
  const matching = (labels: ReadonlySet<string>): readonly DeadLetter[] =>
    withoutIndex.filter((letter) => letter.labels?.some((label) => labels.has(label)));

  const found = new Map<string, FoundDeadLetter>();
  const sentAs: Identifier[] = [];
  /** A retry may have become another dead letter, which has the IDs of the retry and the same first publish. */
  async function add(letters: readonly DeadLetter[], origin?: FoundDeadLetter): Promise<void> {
    const followedIds = new Set<string>();
    const newLetters = [...Map.groupBy(letters, ({ id }) => id)].flatMap(([id, [letter]]) =>
      found.has(id) || letter === undefined ? [] : [letter],
    );
    await forEachWithConcurrency(MAX_CONCURRENT_READS, newLetters, async (letter) => {
      const envelope = await readEnvelope(records, letter);
      const description = await describeDeadLetter(records, letter, envelope);
      if (origin !== undefined && description.publishedAt !== origin.publishedAt) return;
      found.set(letter.id, description);
      const isFoundById =
        keys.has(letter.id) ||
        (envelope && idLabelsOf(envelope, letter.edits).some((label) => wantedLabels.has(label)));
      // An edited copy may have none of the IDs of its original.
      if (origin !== undefined || isFoundById)
        for (const id of [letter.id, ...(letter.versions ?? [])]) followedIds.add(id);
    });
    const currentIds = new Set(mergeEditedCopies([...found.values()]).map(({ id }) => id));
    for (const { id } of newLetters) {
      const letter = found.get(id);
      if (letter === undefined || !followedIds.has(id)) continue;
      // An original was not sent itself, and its IDs may belong to another message.
      if (currentIds.has(id)) sentAs.push(...letter.sentAs);
      const labels = new Set(letter.sentAs.flatMap(labelsFor));
      if (labels.size > 0)
        await add([...(await findByLabel(records, labels, remarks)), ...matching(labels)], letter);
    }
  }
  await add([...byOwnId, ...byKey, ...byLabel, ...matching(wantedLabels)]);
  const newestFirst = [...found.values()].toSorted(
    (a, b) => b.lastSeenAt.localeCompare(a.lastSeenAt) || a.id.localeCompare(b.id),
  );
  return { letters: mergeEditedCopies(newestFirst), sentAs, remarks: [...remarks] };
}

/** Each query asks for one more dead letter than the limit. */
function firstOfEach(
  pages: readonly (readonly Stored<DeadLetter>[])[],
  remarks: Set<string>,
): readonly DeadLetter[] {
  if (pages.some(({ length }) => length > MAX_DEAD_LETTERS)) remarks.add(TOO_MANY_REMARK);
  return pages.flatMap((page) => page.slice(0, MAX_DEAD_LETTERS).map(({ value }) => value));
}

/** Includes the other versions of each dead letter, because only the newest has the message's current state. */
async function findByOwnId(records: Records, texts: ReadonlySet<string>): Promise<readonly DeadLetter[]> {
  const read = async (ids: readonly string[]): Promise<readonly DeadLetter[]> =>
    (await Promise.all(ids.map((id) => findDeadLetter(records, id)))).flatMap((each) => each?.value ?? []);
  const letters = await read([...texts].filter((text) => DEAD_LETTER_ID_PATTERN.test(text)));
  const versionIds = await Promise.all(letters.map((letter) => findOtherVersions(records, letter)));
  return [...letters, ...(await read(versionIds.flat()))];
}

async function findByKey(records: Records, keys: ReadonlySet<string>, remarks: Set<string>) {
  const ranges = [...keys].flatMap((key) =>
    DEAD_LETTER_STATES.map((state) => rangeOf('byKey', `${state}/${hashOf(key)}/`)),
  );
  const pages = ranges.map(async (range) => {
    const query = { ...range, limit: MAX_DEAD_LETTERS + 1, isDescending: true };
    return (await records.list<DeadLetter>('dead-letters', query)).items;
  });
  return firstOfEach(await Promise.all(pages), remarks);
}

/** The other queries still work while this index is missing or being built. */
async function findByLabel(records: Records, labels: ReadonlySet<string>, remarks: Set<string>) {
  const pages = [...labels].map((label) => records.withLabel<DeadLetter>(label, MAX_DEAD_LETTERS + 1));
  try {
    return firstOfEach(await Promise.all(pages), remarks);
  } catch (error) {
    remarks.add(`Desk could search dead letters only by their keys. ${textOf(error)}`);
    return [];
  }
}
