/** The dry run of an erasure. Whatever it cannot read or compare becomes an excluded item, so that nothing goes unreported. */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { textOf } from '../../core/errors.ts';
import { hashOf } from '../../core/hash.ts';
import type { Message } from '../../core/message.ts';
import type { PayloadRef } from '../../payload/payload-store.ts';
import { describeBacklogs } from '../blind-spots/blind-spots.ts';
import { laggingOf, readOutputs } from '../core/outputs.ts';
import { idOf } from '../core/deployment.ts';
import { parseInput } from '../../core/parameters.ts';
import { type Scan, startScan } from '../core/scan.ts';
import type { Comparison } from '../core/where.ts';
import { findEditedMessage } from '../dead-letters/dead-letter.ts';
import { DRY_RUN_TIMEOUT_MS, findErasable, noteOf } from '../dead-letters/erase.ts';
import { DEAD_LETTER_CLASS } from '../dead-letters/erasures.ts';
import { SELECTION } from '../dead-letters/selection.ts';
import type { Candidate } from '../plans/kind.ts';
import { positionOf, readersOf } from '../dead-letters/erase-numbers.ts';
import { type Content, type Copy, loadContent, type Place, type Search } from './place.ts';
import { FILLED_NUMBERS, REPLAY_COPIES } from './plan-places.ts';
import { HELD_MESSAGES, OUTBOX_ROWS, PAYLOADS } from './stored-places.ts';
import { NOTICES, SCHEDULES, TASKS } from './waiting-places.ts';

/**
 * In the order in which a message travels, so that one that moves during the search is usually still found. Payloads come
 * last, because a plan that is cut short must not take a payload without the item that refers to it.
 */
export const PLACES: readonly Place[] = [
  OUTBOX_ROWS,
  NOTICES,
  SCHEDULES,
  TASKS,
  HELD_MESSAGES,
  REPLAY_COPIES,
  FILLED_NUMBERS,
  PAYLOADS,
];

/** An erasure does not depend on a version, so an item's version says where its copy is. */
export type ItemAddress = readonly [source: string, address: unknown];

type DryRun = Search &
  Readonly<{
    key: string | undefined;
    /** The uncertain items to include. */
    ids: readonly string[];
    addRemark(text: string): void;
    /** Collects where the included items are. */
    locations: Set<string>;
  }>;

const TIMEOUT_REMARK =
  'This search ran out of time. Run "npx pubsub-guarantees desk erase" with the same filter, because the command has no time limit.';

export const compareContent = (
  { desk, filter }: Search,
  copy: Copy<unknown>,
  content: Content,
): Comparison =>
  typeof content === 'object'
    ? filter.compare(content, readersOf(desk, copy.topic, content), copy.entry)
    : ({ erased: 'equal', unreadable: 'uncertain' } as const)[content];

const unread = (id: string, note: string): Candidate => ({
  id,
  version: '',
  class: 'unread',
  isIncluded: false,
  note,
});

/** A consumer in another deployment must skip this number by hand. */
function describePosition(message: Message | undefined): string {
  const position = message && positionOf(message);
  return position ? `, number ${position.number} of the stream ${position.key}` : '';
}

async function candidateOf(
  run: DryRun,
  place: Place,
  source: string,
  copy: Copy<unknown>,
): Promise<Candidate | undefined> {
  const { name } = place;
  const content = await loadContent(copy);
  const comparison = compareContent(run, copy, content);
  if (comparison === 'different') return undefined;
  const message = typeof content === 'object' ? content : copy.message;
  const version = JSON.stringify([source, copy.address] satisfies ItemAddress);
  // Hexadecimal, because an ID with a leading hyphen would read as an option.
  const id = Buffer.from(hashOf(name, version), 'base64url').toString('hex', 0, 12);
  const isIncluded = comparison === 'equal' || run.ids.includes(id);
  if (isIncluded) run.locations.add(copy.location);
  const dedupId = isIncluded ? undefined : message?.attributes[ATTRIBUTE.dedupId];
  return {
    id,
    version,
    class: isIncluded ? name : 'uncertain',
    isIncluded,
    // A payload waits for the item that refers to it, which needs the content to find its sequence number.
    orderingKey: (place === PAYLOADS ? (copy.address as PayloadRef) : copy.payload?.ref)?.id,
    note: `${isIncluded ? '' : `${name} `}in ${copy.location}${describePosition(message)}${dedupId ? `, dedupId ${dedupId}` : ''}`,
  };
}

async function* searchPlace(
  run: DryRun,
  place: Place,
  source: string,
  scan: Scan,
): AsyncGenerator<Candidate> {
  for await (const page of place.read(run, source, scan.deadline)) {
    for (const copy of page) {
      const candidate =
        copy instanceof Error
          ? unread(`one of the ${place.plural}`, textOf(copy))
          : await candidateOf(run, place, source, copy);
      if (candidate !== undefined) yield candidate;
      if (scan.isOutOfTime()) return;
    }
    scan.count(page.length);
    if (scan.isOutOfTime()) return;
  }
}

async function* searchDeadLetters(run: DryRun, scan: Scan): AsyncGenerator<Candidate> {
  const { desk, filter, key, ids, addRemark } = run;
  const searches = [
    findErasable(desk, parseInput(SELECTION, {}), filter, scan, addRemark),
    // The list of dead letters also shows keys that are no attribute, such as that of `latest`.
    ...(key === undefined
      ? []
      : [findErasable(desk, parseInput(SELECTION, { key }), filter.values, scan, addRemark)]),
  ];
  const doubts = new Map<string, Candidate>();
  const includedIds = new Set<string>();
  for (const search of searches)
    for await (const { letter, comparison } of search) {
      const { id, value } = letter;
      const note = `${noteOf(value)}${describePosition(await findEditedMessage(desk.records, value))}`;
      if (comparison === 'equal' || ids.includes(id)) {
        includedIds.add(id);
        run.locations.add(value.consumer);
        yield { id, version: '', class: DEAD_LETTER_CLASS, isIncluded: true, note };
      } else
        doubts.set(id, {
          id,
          version: '',
          class: 'uncertain',
          isIncluded: false,
          note: `dead letter, ${note}`,
        });
    }
  // Another version of an uncertain dead letter may have matched.
  for (const [id, doubt] of doubts) if (!includedIds.has(id)) yield doubt;
}

export async function* searchEverywhere(request: Omit<DryRun, 'locations'>): AsyncGenerator<Candidate> {
  const run = { ...request, locations: new Set<string>() };
  const { desk, filter, addRemark } = run;
  const deadline = desk.clock.monotonic() + DRY_RUN_TIMEOUT_MS;
  async function* guard(
    plural: string,
    source: string,
    search: (scan: Scan) => AsyncIterable<Candidate>,
  ): AsyncGenerator<Candidate> {
    const scan = startScan(desk, plural, deadline - desk.clock.monotonic());
    const id = `${plural} of ${idOf(source)}`;
    try {
      if (!scan.isOutOfTime()) yield* search(scan);
    } catch (error) {
      return yield unread(id, textOf(error));
    }
    if (!scan.isOutOfTime()) return;
    addRemark(TIMEOUT_REMARK);
    yield unread(id, 'the search ran out of time');
  }

  const { warnings, errors } = await describeBacklogs(desk, desk.description.functions);
  for (const text of warnings) yield unread('backlog', text);
  // No erasure reaches a backlog, so missing metrics leave nothing unerased that could have been erased.
  if (errors.length > 0) addRemark(`Desk could not check for a backlog. ${textOf(errors[0])}`);
  // This does not fail the erasure, because a nightly reader always has a backlog.
  const waiting = laggingOf((await readOutputs(desk, desk.description.functions)).outputBacklogs);
  if (waiting.length > 0)
    addRemark(
      `Messages wait for your own programs in ${waiting.map(({ subscription }) => subscription).join(', ')}, and may include those to erase. Your programs will still receive them, so erase their own records after those backlogs have drained.`,
    );
  for (const place of PLACES)
    for (const source of place.sources(desk))
      yield* guard(place.plural, source, (scan) => searchPlace(run, place, source, scan));
  yield* guard('dead letters', 'Desk', (scan) => searchDeadLetters(run, scan));
  filter.values?.finish();
  // The same field may mean something else in another consumer's messages.
  if (run.locations.size > 0)
    addRemark(`It erases messages in: ${[...run.locations].toSorted().join(', ')}.`);
}
