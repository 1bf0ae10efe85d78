/** The plans that change a stored dead letter and publish nothing: edit, discard and restore. */
import { ATTRIBUTE, SEQUENCE_ATTRIBUTES, without } from '../../core/attributes.ts';
import { refusedAs, storeUnavailable } from '../../core/errors.ts';
import { hashOf } from '../../core/hash.ts';
import { byteLength, type Message } from '../../core/message.ts';
import type { Desk } from '../core/desk.ts';
import * as parameter from '../core/parameters.ts';
import { changed, DONE, kind, type Outcome, type Run } from '../plans/kind.ts';
import type { Item } from '../plans/plan.ts';
import type { Stored } from '../core/records.ts';
import { forecast, whyInvalid } from './resend.ts';
import { link } from '../core/view.ts';
import {
  applyEdit,
  type DeadLetter,
  deadLetterWrites,
  type Edit,
  findDeadLetter,
  messageOf,
} from './dead-letter.ts';
import { candidatesOf, LEFT_OUT, SELECTION, selectionOf } from './selection.ts';

export const OF_DEAD_LETTERS = {
  role: 'operator',
  operand: 'ids',
  isRepeatable: true,
  page: (_: unknown, { id }: Item) => ({ action: 'dead-letters show', input: { id } }),
} as const;

/** Rejects if the record has changed since it was read. The plan engine then retries the item. */
export async function update(
  { records, clock }: Desk,
  stored: Stored<DeadLetter>,
  fields: Partial<DeadLetter>,
): Promise<void> {
  if (await records.commit(deadLetterWrites({ ...stored.value, ...fields }, stored.version, clock.now())))
    return;
  throw storeUnavailable(`Another process changed dead letter ${stored.id}. Try again.`);
}

export const changedSince = (stored: Stored<DeadLetter> | undefined): Outcome =>
  changed(`it has changed since the dry run, and is ${stored?.value.state ?? 'gone'}`);

async function change(
  { desk, plan }: Run<unknown>,
  item: Item,
  fields: (letter: DeadLetter) => Partial<DeadLetter> | Promise<Partial<DeadLetter>>,
): Promise<Outcome> {
  const stored = await findDeadLetter(desk.records, item.id);
  if (stored?.value.plan === plan) return DONE;
  if (stored?.version !== item.version) return changedSince(stored);
  await update(desk, stored, { ...(await fields(stored.value)), plan });
  return DONE;
}

export const discard = kind({
  ...OF_DEAD_LETTERS,
  name: 'dead-letters discard',
  title: 'Discard dead letters',
  summary: 'Drafts a plan that discards dead letters. It does not advance any stream.',
  parameters: {
    ...SELECTION,
    state: parameter.withDefault(parameter.choice('their state', ['open', 'relaunched']), 'open'),
  },
  classes: { discarded: 'Will be discarded. You can restore it for 90 days.', ...LEFT_OUT },
  candidates: ({ desk, input }) =>
    candidatesOf(desk.records, [input.state], input, async () => ({ class: 'discarded', isIncluded: true })),
  act: (run, item) => change(run, item, () => ({ state: 'discarded' })),
});

export const restore = kind({
  ...OF_DEAD_LETTERS,
  name: 'dead-letters restore',
  title: 'Restore dead letters',
  summary: 'Drafts a plan that reopens discarded or retried dead letters.',
  parameters: {
    ...SELECTION,
    state: parameter.withDefault(
      parameter.choice('their state', ['discarded', 'relaunched', 'settled']),
      'discarded',
    ),
  },
  classes: { restored: 'Will be reopened.', ...LEFT_OUT },
  candidates: ({ desk, input }) =>
    candidatesOf(desk.records, [input.state], input, async () => ({ class: 'restored', isIncluded: true })),
  act: (run, item) => change(run, item, () => ({ state: 'open' })),
});

/** Edits share the dead letter's record with the first part of its message. */
const EDITS_BYTES = 100_000;

export const edit = kind({
  ...OF_DEAD_LETTERS,
  name: 'dead-letters edit',
  title: 'Edit dead letters',
  summary: 'Drafts a plan that sets or removes attributes for the next retry. The original is kept.',
  parameters: {
    set: { ...parameter.list('attributes to set, as NAME=VALUE'), placeholder: 'NAME=VALUE' },
    unset: parameter.list('names of attributes to remove'),
    newDedupIds: parameter.flag(
      'give a new dedupId to each message whose dedupId was already processed with different data',
    ),
    ...SELECTION,
  },
  classes: {
    edited: 'The edited message is valid. The next retry sends it.',
    invalid: 'The edited message would be rejected. The note gives the reason.',
    unchanged: 'It has these attributes already.',
    'no-conflict': 'Its dedupId has no conflict, so a new dedupId could make it run twice.',
    ...LEFT_OUT,
  },
  candidates({ desk, input }) {
    const asked = editOf(input);
    if (ATTRIBUTE.dedupId in asked.set && input.ids.length !== 1)
      throw refusedAs(
        'set',
        'one dedupId for a selection',
        'a dedupId for a single dead letter, named by its ID, or newDedupIds',
      );
    return candidatesOf(desk.records, ['open'], input, async (letter) => {
      const before = await messageOf(desk.records, letter);
      if (input.newDedupIds && !(await hasConflict(desk, letter, before)))
        return { class: 'no-conflict', isIncluded: false };
      const own = input.newDedupIds ? withNewDedupId(asked, before) : asked;
      const after = applyEdit(before, own);
      const isFull = byteLength(JSON.stringify([...letter.edits, own])) > EDITS_BYTES;
      const note = isFull ? `its edits would exceed ${EDITS_BYTES} bytes` : whyInvalid(after);
      if (note !== undefined) return { class: 'invalid', isIncluded: false, note };
      const isIncluded = JSON.stringify(after.attributes) !== JSON.stringify(before.attributes);
      return { class: isIncluded ? 'edited' : 'unchanged', isIncluded };
    });
  },
  act: (run, item) =>
    change(run, item, async (letter) => {
      const { desk, plan, input } = run;
      const asked = editOf(input);
      const own = input.newDedupIds ? withNewDedupId(asked, await messageOf(desk.records, letter)) : asked;
      return { edits: [...letter.edits, { plan, ...own }] };
    }),
  afterwards: (input) => link('Retry them', 'dead-letters relaunch', selectionOf(input)),
});

type Asked = Readonly<{ set: readonly string[]; unset: readonly string[]; newDedupIds: boolean }>;

export function editOf({ set, unset, newDedupIds }: Asked): Omit<Edit, 'plan'> {
  if (set.length + unset.length === 0 && !newDedupIds)
    throw refusedAs('The edit', 'empty', 'at least one of set, unset and newDedupIds');
  const attributes = parameter.parseAttributes('set', set);
  const { dedupId, originPublishTime } = ATTRIBUTE;
  // A consumer needs these two attributes to recognize duplicates and outdated schedules.
  if (unset.includes(dedupId) || [...unset, ...Object.keys(attributes)].includes(originPublishTime))
    throw refusedAs(
      'The edit',
      "a change to the message's identity",
      `an edit that neither removes ${dedupId} nor changes ${originPublishTime}`,
    );
  return { set: attributes, unset };
}

/** Checks without the sequence number, because a stream that has passed the message would hide a dedupId conflict. */
async function hasConflict(desk: Desk, { consumer }: DeadLetter, message: Message): Promise<boolean> {
  const attributes = without(message.attributes, SEQUENCE_ATTRIBUTES);
  const receiver = desk.description.functions.find((one) => one.consumer === consumer);
  return (await forecast(desk, receiver, { ...message, attributes })).class === 'dedup-conflict';
}

/** Copies of one message get the same new dedupId, so that only one of them runs. */
function withNewDedupId(
  { set, unset }: Omit<Edit, 'plan'>,
  { attributes, data }: Message,
): Omit<Edit, 'plan'> {
  const name = `edited/${hashOf(attributes[ATTRIBUTE.dedupId] ?? '', hashOf(data))}`;
  return { set: { [ATTRIBUTE.dedupId]: name, ...set }, unset };
}
