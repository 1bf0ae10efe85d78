/**
 * The plan that erases matching messages wherever the toolkit keeps them. Once it is applied, its filter also covers the
 * replays and later dead letters of earlier messages: see dead-letters/erasures.ts.
 */
import { textOf } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import { isNotReadable } from '../core/deployment.ts';
import type { Desk } from '../core/desk.ts';
import * as parameter from '../../core/parameters.ts';
import { link } from '../core/view.ts';
import { findDeadLetter, findEditedMessage } from '../dead-letters/dead-letter.ts';
import { deleteDeadLetter } from '../dead-letters/erase.ts';
import { DEAD_LETTER_CLASS } from '../dead-letters/erasures.ts';
import {
  changedResult,
  type Conclusion,
  DONE,
  definePlanKind,
  failedResult,
  type ItemResult,
} from '../plans/kind.ts';
import type { Item, Plan } from '../plans/plan.ts';
import { createErasureFilter, ERASURE_ACTION, ERASURE_FILTER } from '../dead-letters/erasure-filter.ts';
import { eraseNumbers, ownersOf, readersOf } from '../dead-letters/erase-numbers.ts';
import { type Copy, loadContent } from './place.ts';
import { compareContent, type ItemAddress, PLACES, searchEverywhere } from './search.ts';

const PARAMETERS = {
  ...ERASURE_FILTER,
  ids: parameter.list('also erase these uncertain items of an earlier draft'),
} as const;

const REMAINS_REMARK =
  "An erasure cannot change Pub/Sub's backlog and retained messages, backups, logs, the audit log, keys in the toolkit's records, or the data of sagas and jobs.";

/** What to do about each class of excluded items. */
const REMEDIES: Readonly<Record<string, string>> = {
  uncertain: 'To erase an uncertain item too, search again with its ID from the column Item.',
  unread: 'Fix the cause in the note of each unread item, and search again.',
};

const REPEAT_TEXT = 'Messages can move during an erasure, so search again until nothing matches.';

const GONE_RESULT: ItemResult = { status: 'done', note: 'it was no longer there' };

export const eraseMessages = definePlanKind({
  name: ERASURE_ACTION,
  title: 'Erase messages',
  summary:
    'Drafts a plan that permanently deletes the messages with a value or key, wherever the toolkit keeps them. The audit log keeps your filter, so do not select by a name or an email address.',
  role: 'editor',
  parameters: PARAMETERS,
  operand: 'ids',
  classes: {
    ...Object.fromEntries(PLACES.map(({ name, meaning }) => [name, meaning])),
    [DEAD_LETTER_CLASS]: 'The dead letter will be deleted, in any state.',
    uncertain: "Its value is unreadable or only similar, so it may be another customer's message.",
    unread: 'Desk could not search this, so it may have more messages.',
  },
  warning: 'This cannot be undone.',
  isInMenu: true,
  isRepeatable: true,
  hasOwnTimeLimit: true,
  needsDeadLetters: () => true,
  readsData: ({ where }) => where.length > 0,
  conclude,
  page: (_input, { id, class: name, version }) =>
    name === 'uncertain' && version === '' ? { action: 'dead-letters show', input: { id } } : undefined,

  async *candidates({ desk, input }, addRemark) {
    const filter = createErasureFilter(desk.description, input, addRemark);
    addRemark(REMAINS_REMARK);
    yield* searchEverywhere({ desk, filter, key: input.key, ids: input.ids, addRemark });
  },

  act: ({ desk, input }, item) =>
    eraseItem(desk, input, item).catch((error: unknown) => {
      // The engine would retry a missing permission forever.
      if (isNotReadable(error)) return failedResult(textOf(error));
      throw error;
    }),
});

/** The copy goes last, so that after a crash the next search finds it, and repeats the other steps. */
async function eraseItem(
  desk: Desk,
  input: parameter.InputOf<typeof PARAMETERS>,
  { id, class: name, version }: Item,
): Promise<ItemResult> {
  const place = PLACES.find((each) => each.name === name);
  if (place === undefined) return eraseDeadLetter(desk, id);
  const search = { desk, filter: createErasureFilter(desk.description, input) };
  const [source, address] = JSON.parse(version) as ItemAddress;
  let copy: Copy<unknown> | undefined;
  try {
    copy = await place.find(search, source, address);
  } catch (error) {
    if (!place.needsOwnAccess?.(source)) throw error;
    // Retrying would hold up the other items, and keep the plan from a process that has access.
    return {
      status: 'excluded',
      note: `left to the next search, because the process that ran it cannot read ${source}. ${textOf(error)}`,
    };
  }
  if (copy === undefined) return GONE_RESULT;
  const content = await loadContent(copy);
  // A schedule or a burst may have got another customer's message since the dry run.
  const comparison = compareContent(search, copy, content);
  if (comparison === 'different' || (comparison === 'uncertain' && !input.ids.includes(id)))
    return changedResult('it now has another message');
  const message: Message | undefined = typeof content === 'object' ? content : copy.message;
  if (message !== undefined)
    await eraseNumbers(desk, readersOf(desk, copy.topic, message), message, copy.isPublished);
  await copy.payload?.store.erase?.(copy.payload.ref);
  await copy.erase();
  return DONE;
}

async function eraseDeadLetter(desk: Desk, id: string): Promise<ItemResult> {
  const letter = (await findDeadLetter(desk.records, id))?.value;
  if (letter === undefined) return GONE_RESULT;
  const message = await findEditedMessage(desk.records, letter);
  // A resolved dead letter's retry has arrived.
  if (message !== undefined)
    await eraseNumbers(desk, ownersOf(desk, letter), message, letter.state === 'settled');
  await deleteDeadLetter(desk.records, id);
  return DONE;
}

/** Messages move while a plan runs, so only a search that finds nothing completes an erasure. */
function conclude(
  input: parameter.InputOf<typeof PARAMETERS>,
  { state, classes }: Plan,
): Conclusion | undefined {
  const next = link('Search again', ERASURE_ACTION, { where: input.where, key: input.key, ids: input.ids });
  const gaps = classes.filter(({ isIncluded }) => !isIncluded);
  if (gaps.length > 0) {
    const counts = gaps.map(({ name, count }) => `${count} ${name} item${count === 1 ? '' : 's'}`);
    const sentences = [
      `The erasure ${state === 'draft' ? 'will be' : 'is'} incomplete, because it leaves ${counts.join(' and ')}.`,
      ...(classes.every(({ name }) => name === 'uncertain') ? ['Nothing else matches.'] : []),
      ...gaps.map(({ name }) => REMEDIES[name]),
      ...(state === 'done' && gaps.length < classes.length ? [REPEAT_TEXT] : []),
    ];
    return { isComplete: false, text: sentences.join(' '), ...(state === 'done' && { next }) };
  }
  if (classes.length === 0)
    return state === 'draft'
      ? {
          isComplete: false,
          text: 'Nothing matches. Apply the plan anyway, so that it covers replays and later dead letters.',
        }
      : { isComplete: true, text: 'The erasure is complete: nothing matches any more.' };
  if (state !== 'done' && state !== 'stopped') return undefined;
  return { isComplete: false, text: REPEAT_TEXT, next };
}
