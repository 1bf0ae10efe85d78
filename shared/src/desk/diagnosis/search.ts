/** Collects everything that Desk can find about one message: by key first, then by bounded scans. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { formatDuration } from '../../core/duration.ts';
import { refusedAs } from '../../core/errors.ts';
import { functionsOf } from '../core/deployment.ts';
import type { DescribedFunction } from '../core/description.ts';
import { type Desk, streamRefOf } from '../core/desk.ts';
import {
  type FoundLetter,
  findLettersByKey,
  mergeEditedCopies,
  SCANNED_LETTERS,
  scanLetters,
} from './find-dead-letters.ts';
import {
  type Answer,
  IDENTIFIERS,
  type Identifier,
  lookUp,
  type Question,
  retentionOf,
  unknownStatus,
} from './lookup.ts';
import { type IsWanted, SCANNED_HELD, SCANNED_STREAMS, scanFailing, scanHeld, scanTasks } from './scans.ts';

export type Found = Readonly<{
  answers: readonly Answer[];
  deadLetters: readonly FoundLetter[];
  /** The cases that this search cannot see, by topic. */
  limits: Readonly<Record<string, string | undefined>>;
}>;

/** A stream that has not received the wanted number still tells which number it expects. */
export const isEvidence = ({ state, missing }: Answer): boolean =>
  state !== 'no record' || missing !== undefined;

/** `q` is any identifier, or `KEY#NUMBER`. Rejects with ConfigError unless there is exactly one identifier. */
export async function search(
  desk: Desk,
  { q, ...question }: Question & Readonly<{ q: string | undefined }>,
): Promise<Found> {
  const { consumer, ...exact } = question;
  const exactFields = [...IDENTIFIERS, 'number' as const].filter((name) => exact[name] !== undefined);
  if (q !== undefined && exactFields.length > 0)
    throw refusedAs('The search text', `given with ${exactFields.join(' and ')}`, 'only one of them');
  if (q === undefined && exactFields.length === 0)
    throw refusedAs('The identifier', 'missing', `a search text, or one of ${IDENTIFIERS.join(', ')}`);
  const consumers = functionsOf(desk.description, consumer);
  const identifiers = q === undefined ? [exact] : [...new Set([q, q.trim() || q])].flatMap(readingsOf);
  const messageIds = identifiers.flatMap(({ messageId }) => messageId ?? []);
  // The toolkit names a message that has no dedupId after the first subscription that it passes.
  const aliases = desk.description.functions.flatMap(({ source }) =>
    messageIds.map((id) => `${source}/${id}`),
  );
  const dedupIds = [...identifiers.flatMap(({ dedupId }) => dedupId ?? []), ...aliases];
  const isWanted: IsWanted = ({ id, attributes }) =>
    messageIds.includes(id) || dedupIds.includes(attributes[ATTRIBUTE.dedupId] ?? '');

  const byKey = await Promise.all([
    ...identifiers.map(async (identifier) => (await lookUp(desk, { ...identifier, consumer })).answers),
    ...consumers.map((described) => readAliases(desk, described, messageIds)),
    ...consumers.map((described) => (q === undefined ? [] : readStream(desk, described, q))),
  ]);
  const direct = byKey.flat().filter((answer) => q === undefined || isEvidence(answer));
  const unexplained = consumers.filter(
    (described) =>
      dedupIds.length > 0 &&
      !direct.some((answer) => answer.consumer === described.consumer && isEvidence(answer)),
  );
  const [scanned, letters] = await Promise.all([
    Promise.all(unexplained.map((described) => scan(desk, described, isWanted))),
    findLetters(desk, identifiers, aliases, unexplained.length > 0 ? isWanted : undefined).then(
      (found) => ({ found, failure: [] }),
      (error: unknown) => ({
        found: [],
        failure: [{ consumer: 'dead letters', ...unknownStatus(error), foundBy: {} }],
      }),
    ),
  ]);
  return {
    answers: [...direct, ...scanned.flat(), ...letters.failure].filter(isNoRepeatedFailure),
    deadLetters: letters.found.filter((letter) => (consumer ?? letter.consumer) === letter.consumer),
    limits: limitsOf(desk, consumers),
  };
}

/** A store that is down fails every read. One failure per consumer is enough. */
const isNoRepeatedFailure = (answer: Answer, _index: number, all: readonly Answer[]): boolean =>
  answer.state !== 'unknown' ||
  answer === all.find(({ consumer, state }) => consumer === answer.consumer && state === 'unknown');

function readingsOf(text: string): readonly Identifier[] {
  const [, sequenceKey, number] = /^(.+)#([1-9]\d{0,14})$/s.exec(text) ?? [];
  return [
    { dedupId: text },
    { scheduleKey: text },
    { latestKey: text },
    // Pub/Sub's message IDs are decimal numbers.
    ...(/^\d+$/.test(text) ? [{ messageId: text }] : []),
    ...(sequenceKey === undefined ? [] : [{ sequenceKey, number: Number(number) }]),
  ];
}

/** A message that was delayed or forwarded is claimed under the `dedupId` that the toolkit gave it. */
async function readAliases(desk: Desk, described: DescribedFunction, messageIds: readonly string[]) {
  const { consumer, sourceTopic } = described;
  const upstream = desk.description.functions.filter(({ targetTopic }) => targetTopic === sourceTopic);
  const dedupIds = [described, ...upstream].flatMap(({ source }) =>
    messageIds.map((id) => `${source}/${id}`),
  );
  const found = await Promise.all(dedupIds.map((dedupId) => lookUp(desk, { consumer, dedupId })));
  return found
    .flatMap(({ answers }) => answers)
    .filter((answer) => isEvidence(answer) && answer.state !== 'unknown');
}

/** For a `sequenceKey` without a number, reports the first held message, or else the last handled one. */
async function readStream(
  desk: Desk,
  described: DescribedFunction,
  sequenceKey: string,
): Promise<readonly Answer[]> {
  if (described.streams === undefined) return [];
  const { consumer } = described;
  const { streams } = desk.storesOf(described);
  const ref = streamRefOf(described, sequenceKey);
  try {
    const { state } = await streams.read(ref);
    if (state === undefined) return [];
    const [first] = await streams.held(ref, state.last + 1, 1);
    const number = first?.number ?? (state.lease === null ? Math.max(state.last, 1) : state.last + 1);
    return (await lookUp(desk, { consumer, sequenceKey, number })).answers;
  } catch (error) {
    return [{ consumer, ...unknownStatus(error), foundBy: { sequenceKey } }];
  }
}

async function scan(
  desk: Desk,
  described: DescribedFunction,
  isWanted: IsWanted,
): Promise<readonly Answer[]> {
  try {
    const scans = [scanHeld, scanTasks, scanFailing];
    return (await Promise.all(scans.map((each) => each(desk, described, isWanted)))).flat();
  } catch (error) {
    return [{ consumer: described.consumer, ...unknownStatus(error), foundBy: {} }];
  }
}

async function findLetters(
  { records }: Desk,
  identifiers: readonly Identifier[],
  aliases: readonly string[],
  isWanted: IsWanted | undefined,
): Promise<readonly FoundLetter[]> {
  const keys = new Set([...identifiers.flatMap((one) => one.dedupId ?? one.scheduleKey ?? []), ...aliases]);
  const found = await Promise.all([
    ...[...keys].map((key) => findLettersByKey(records, key)),
    ...identifiers.map(async ({ sequenceKey, number }) =>
      sequenceKey === undefined
        ? []
        : (await findLettersByKey(records, sequenceKey)).filter((letter) => letter.number === number),
    ),
    isWanted === undefined ? [] : scanLetters(records, isWanted),
  ]);
  return mergeEditedCopies([...new Map(found.flat().map((letter) => [letter.id, letter])).values()]);
}

function limitsOf({ cloud }: Desk, consumers: readonly DescribedFunction[]): Found['limits'] {
  const claiming = consumers.filter(({ claims }) => claims !== undefined);
  const retentions = new Set(claiming.map((described) => formatDuration(retentionOf(described))));
  const silent = consumers.filter(({ claims }) => claims === undefined).map(({ consumer }) => consumer);
  const only = (condition: boolean, text: string): string | undefined => (condition ? text : undefined);
  return {
    'Not handled yet': 'A message that is still in its subscription, or that keeps failing, has no record.',
    'Wrong ID':
      'A message that has a dedupId is recorded under it, and a dropped duplicate leaves no record of its own. Search for the dedupId.',
    Delayed: only(
      consumers.some(({ delays }) => delays !== undefined),
      cloud.taskBodies === undefined
        ? 'Search for its scheduleKey. A message without one exists only in Cloud Tasks until it is due, and Desk cannot read tasks.'
        : 'Only 1,000 tasks per queue are searched. Search for its scheduleKey.',
    ),
    Held: only(
      consumers.some(({ streams }) => streams !== undefined),
      `Only the first ${SCANNED_HELD} held messages of the ${SCANNED_STREAMS} oldest waiting streams are searched. Search for sequenceKey#number, such as customer-7#3.`,
    ),
    'Dead-lettered': `Desk must have collected the dead letter. If it is not among the newest ${SCANNED_LETTERS}, search for its sequenceKey or scheduleKey.`,
    'Handled long ago': only(retentions.size > 0, `Records expire after ${[...retentions].join(' or ')}.`),
    'Handled without a record': only(
      silent.length > 0,
      `These consumers do not deduplicate, so they record no IDs: ${silent.join(', ')}.`,
    ),
    'Record lost': only(
      claiming.some(({ claims }) => claims?.store === 'redis'),
      'A flush of Redis removes records. The health checks report whether there was one.',
    ),
  };
}
