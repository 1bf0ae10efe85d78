/**
 * One-step changes to one dead letter. Each drafts an ordinary plan and applies it in the same request.
 *
 * A page passes the version of the dead letter that it showed, and a plan acts only on that version. So a form that is
 * submitted twice sends the message once.
 */
import { ATTRIBUTE } from '../../core/attributes.ts';
import { PermanentError, refusedAs } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import { type Action, action, type Actor, seesData } from '../core/action.ts';
import { type Desk, notPossible } from '../core/desk.ts';
import * as parameter from '../core/parameters.ts';
import type { Stored } from '../core/records.ts';
import { storeParts } from '../core/stored-messages.ts';
import { link, links } from '../core/view.ts';
import { discard, edit, editOf, restore } from '../dead-letters/changes.ts';
import {
  applyEdit,
  type DeadLetter,
  deadLetterId,
  deadLetterWrites,
  ENDED_KEPT_MS,
  findDeadLetter,
  messageOf,
  readDeadLetter,
} from '../dead-letters/dead-letter.ts';
import {
  dryRun,
  isIncluded,
  type Judged,
  OPTIONS,
  type Options,
  relaunch,
} from '../dead-letters/relaunch.ts';
import { ID } from '../dead-letters/selection.ts';
import {
  attributeLines,
  ORIGIN_ATTRIBUTES,
  MAX_EDITABLE_BYTES,
  predictionText,
} from '../dead-letters/show.ts';
import { draft } from '../plans/draft.ts';
import type { Kind } from '../plans/kind.ts';
import { progressOf, readChunk } from '../plans/plan.ts';
import type { Report } from './plan-report.ts';
import { applySingle } from './plans.ts';

/** `plan` is absent if an earlier request has made the change already. */
type Result = Readonly<{ id: string; plan?: Report }>;
type Step = Readonly<{ desk: Desk; actor: Actor; reason: string }>;

const COMMON = {
  reason: parameter.advanced(
    parameter.withDefault(parameter.text('a note for the audit log'), 'single dead letter'),
  ),
  version: parameter.advanced(parameter.text('act only if the dead letter still has this version')),
  ...OPTIONS,
} as const;

const outcome = ({ plan }: Result): string =>
  plan === undefined
    ? 'nothing changed: it was done already'
    : `${plan.action}, plan ${plan.id}: ${progressOf(plan)}`;

const ONE_STEP = {
  operand: 'id',
  outcome,
  view: (result: Result) => [
    { kind: 'text', text: outcome(result) } as const,
    links(link('Show the result', 'dead-letters show', { id: result.id })),
  ],
  next: ({ id }: Result) => ({ action: 'dead-letters show', input: { id } }),
  exitCode: ({ plan }: Result) => Number(plan !== undefined && plan.counts.failed + plan.counts.changed > 0),
} as const;

const hasChanged = (id: string): PermanentError =>
  notPossible(`Dead letter ${id} has changed since you opened it, so nothing was done. Open it again.`);

/** Returns undefined for a repeated request: the dead letter has left `state` since the caller saw `version`. */
async function readIn(
  { records }: Desk,
  id: string,
  state: DeadLetter['state'],
  version: string | undefined,
) {
  const stored = await readDeadLetter(records, id);
  const isStale = version !== undefined && version !== stored.version;
  if (stored.value.state === state) {
    if (isStale) throw hasChanged(id);
    return stored;
  }
  if (isStale) return undefined;
  throw notPossible(
    `Dead letter ${id} is ${stored.value.state}, but this action needs one that is ${state}.`,
  );
}

async function runPlan(
  { desk, actor, reason }: Step,
  kind: Kind,
  { id, version }: Stored<DeadLetter>,
  given: object = {},
): Promise<Result> {
  // One message is no load, so its plan does not wait for live traffic.
  const { maxLiveAge: _, ...input } = parameter.parseInput(kind.parameters, { ...given, ids: id });
  const plan = await draft(desk, kind, input, actor);
  const [item] = await readChunk(desk.records, plan, 0);
  if (item?.version !== version) throw hasChanged(id);
  if (item.status === 'excluded')
    throw notPossible(`Nothing was done. ${kind.classes[item.class]} ${item.note ?? ''}`.trim());
  return { id, plan: await applySingle(desk, actor, plan.id, reason) };
}

/** Rejects if the retry would not send the message. Otherwise returns the input of its plan. */
async function checkRetry(desk: Desk, letter: DeadLetter, message: Message, options: Options) {
  const judged: Judged = await dryRun(desk, letter, message, options);
  if (!isIncluded(judged, options)) throw notPossible(`The message was not sent. ${predictionText(judged)}`);
  return options;
}

const resolve = action({
  ...ONE_STEP,
  name: 'dead-letters resolve',
  title: 'Resolve a dead letter',
  summary: 'Retries, discards or restores one dead letter immediately.',
  role: 'operator',
  parameters: {
    id: ID,
    by: parameter.withDefault(parameter.choice('what to do', ['retry', 'discard', 'restore']), 'retry'),
    ...COMMON,
  },
  async run(desk, { id, by, reason, version, delay = 'original', ...options }, actor): Promise<Result> {
    const stored = await readIn(desk, id, by === 'restore' ? 'discarded' : 'open', version);
    if (stored === undefined) return { id };
    const step = { desk, actor, reason };
    if (by !== 'retry') return runPlan(step, by === 'discard' ? discard : restore, stored);
    const message = await messageOf(desk.records, stored.value);
    return runPlan(
      step,
      relaunch,
      stored,
      await checkRetry(desk, stored.value, message, { ...options, delay }),
    );
  },
});

const fix = action({
  ...ONE_STEP,
  name: 'dead-letters fix',
  title: 'Edit and retry',
  summary:
    'Changes the attributes or data of one dead letter and retries it immediately. The original is kept.',
  role: 'editor',
  parameters: {
    id: ID,
    data: parameter.bytes('the data to send, at most 64 KiB', MAX_EDITABLE_BYTES),
    attributes: parameter.list('all attributes to send, as NAME=VALUE'),
    ...COMMON,
  },
  async run(desk, { id, attributes, data, reason, version, ...given }, actor): Promise<Result> {
    if (!seesData(actor))
      throw new PermanentError('DESK_FORBIDDEN', 'You cannot edit a message whose content Desk hides.');
    let stored = await readIn(desk, id, 'open', version);
    if (stored === undefined) return { id };
    const step = { desk, actor, reason };
    const before = await messageOf(desk.records, stored.value);
    const changes = changesTo(before, attributes);
    const own = changes && editOf({ ...changes, newDedupIds: false });
    const after = { ...(own ? applyEdit(before, own) : before), data: data ?? before.data };
    const hasNewData = !after.data.equals(before.data);
    if (own === undefined && !hasNewData)
      throw refusedAs('The edit', 'empty', 'a change to the attributes or the data');

    // Nothing is stored unless the edited message would be sent.
    const delay = given.delay ?? (own?.set[ATTRIBUTE.delay] === undefined ? 'original' : 'restart');
    const edited = { ...stored.value, edits: [{ plan: '', set: {}, unset: [] }] };
    const input = await checkRetry(desk, edited, after, { ...given, delay });
    if (hasNewData) {
      // The copy has the original's reason but no edits, which the dry run would take for an unchanged message.
      return runPlan(step, relaunch, await replaceByCopy(desk, stored, after), { ...input, force: true });
    }
    const { plan } = await runPlan(step, edit, stored, changes);
    if (plan?.state === 'running')
      throw notPossible(
        `The edit is still running as plan ${plan.id}. Retry the dead letter when it is done.`,
      );
    stored = await readDeadLetter(desk.records, id);
    if (stored.value.plan !== plan?.id) throw hasChanged(id);
    return runPlan(step, relaunch, stored, input);
  },
});

/** Compares whole lines, so an unchanged attribute stays as it is even if its name contains "=". */
function changesTo(message: Message, lines: readonly string[]) {
  if (lines.length === 0) return undefined;
  const current = attributeLines(message);
  const set = lines.filter((line) => !current.includes(line));
  const kept = [
    ...Object.keys(parameter.parseAttributes('attributes', set)),
    ATTRIBUTE.dedupId,
    ...ORIGIN_ATTRIBUTES,
  ];
  const unset = Object.entries(message.attributes)
    .filter(([name, value]) => !lines.includes(`${name}=${value}`) && !kept.includes(name))
    .map(([name]) => name);
  return set.length + unset.length === 0 ? undefined : { set, unset };
}

/** A stored message never changes, so new data becomes a dead letter of its own. One commit also discards the original. */
async function replaceByCopy(
  { records, clock }: Desk,
  original: Stored<DeadLetter>,
  message: Message,
): Promise<Stored<DeadLetter>> {
  const { plan: _, ...letter } = original.value;
  const id = deadLetterId(letter.consumer, message);
  if ((await findDeadLetter(records, id)) !== undefined)
    throw notPossible(`Dead letter ${id} already has this content. Retry that one.`);
  const nowMs = clock.now();
  const { bytes, parts } = await storeParts(
    records,
    { collection: 'dead-letters', id, expiresAtMs: nowMs + ENDED_KEPT_MS },
    message,
  );
  const copy = { ...letter, id, parts, edits: [], dataBytes: message.data.length };
  const [own, ...ofParts] = deadLetterWrites(copy, 'absent', nowMs);
  const discarded = deadLetterWrites({ ...letter, state: 'discarded' }, original.version, nowMs);
  if (!(await records.commit([{ ...own, bytes }, ...ofParts, ...discarded]))) throw hasChanged(original.id);
  return readDeadLetter(records, id);
}

export const DEAD_LETTER_STEPS: readonly Action[] = [resolve, fix];
