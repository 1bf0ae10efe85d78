/**
 * The plans that move, deliver or cancel schedules. An item's version is the schedule's generation, which the ledger
 * checks in the transaction that changes the entry. A schedule that becomes due meanwhile is delivered at its old time
 * or its new time, never both. A move keeps the publisher's version, so a cancel that is still in the backlog applies.
 */
import { ATTRIBUTE, LONGEST_DELAY_SECONDS } from '../../core/attributes.ts';
import { toMilliseconds } from '../../core/duration.ts';
import { refused, refusedAs } from '../../core/errors.ts';
import { hashOf } from '../../core/hash.ts';
import type { Message } from '../../core/message.ts';
import type { PayloadStore } from '../../payload/payload-store.ts';
import { cancelByProgram, move as moveRule, type Rule } from '../../schedules/decide.ts';
import { type Entry, versionAfter } from '../../schedules/entry.ts';
import { encodeMessage } from '../../core/stored-message.ts';
import { load } from '../../tasks/claim-check.ts';
import { type Delayed, deliveryOf } from '../../tasks/task-body.ts';
import * as parameter from '../core/parameters.ts';
import {
  type Candidate,
  changed,
  DONE,
  type Kind,
  kind,
  type Outcome,
  pagesOf,
  type Run,
} from '../plans/kind.ts';
import type { Item } from '../plans/plan.ts';
import { entryAt, FILTER, pageOf, SCHEDULING } from './schedules.ts';

const SELECTION = {
  keys: parameter.list('the scheduleKey of each message, instead of a filter'),
  ...FILTER,
} as const;
type Selected = Run<parameter.InputOf<typeof SELECTION>>;

const OF_SCHEDULES = {
  role: 'operator',
  operand: 'keys',
  parameters: SELECTION,
  isRepeatable: true,
  page: ({ consumer }: Selected['input'], { id }: Item) => ({
    action: 'schedules show',
    input: { consumer, key: id },
  }),
} as const;

const NOT_PENDING = {
  'not-pending': 'The schedule is being delivered, has ended, or does not exist.',
} as const;
const iso = (milliseconds: number): string => new Date(milliseconds).toISOString();

/** Ranks schedules by due time, so that few of them fire before the plan reaches them. */
async function* candidatesOf(
  { desk, input }: Selected,
  name: string,
  noteOf: (dueMs: number) => string,
): AsyncGenerator<Candidate> {
  const { keys, prefix, from, before } = input;
  if ((keys.length === 0) === ((prefix ?? from ?? before) === undefined))
    throw refusedAs(
      'The selection',
      'missing or ambiguous',
      'either keys, or at least one of prefix, from and before',
    );
  const candidateOf = (id: string, entry: Entry | undefined): Candidate => {
    if (entry?.delayed === undefined || entry.state === 'firing')
      return { id, version: '', class: 'not-pending', isIncluded: false, note: entry?.state };
    const { dueTimeMs } = entry.delayed;
    return {
      id,
      version: entry.generation,
      class: name,
      isIncluded: true,
      rank: dueTimeMs,
      note: noteOf(dueTimeMs),
    };
  };
  for (const key of keys) {
    const { ledger, id } = entryAt(desk, input, key);
    yield candidateOf(key, (await ledger.read(id)).entry);
  }
  if (keys.length > 0) return;
  const described = SCHEDULING.named(desk, input);
  for await (const entries of pagesOf((page) => pageOf(desk, described, input, { limit: 200, ...page })))
    yield* entries.map((entry) => candidateOf(entry.ref.key ?? '', entry));
}

const OUTCOMES = {
  moved: DONE,
  cancelled: DONE,
  tooLate: changed('too late: it was delivered at its old time'),
  superseded: changed('it was replaced or cancelled since the dry run'),
} as const;

/** The plan that gave a schedule this generation; undefined if its publisher did. */
const moverOf = (generation: string): string | undefined => /^plan-([0-9a-f]{12})-/.exec(generation)?.[1];

async function moveTo(
  { desk, plan, input }: Selected,
  item: Item,
  dueTimeOf: (dueMs: number) => number,
): Promise<Outcome> {
  const { ledger, payloads, id } = entryAt(desk, input, item.id);
  // A retry computes the same generation, so it does not move the schedule twice.
  const generation = `plan-${plan}-${hashOf(id).slice(0, 18)}`;
  const { entry } = await ledger.read(id);
  const old = entry?.generation === item.version ? entry.delayed : undefined;
  const delayed = old && (await retime(old, dueTimeOf(old.dueTimeMs), { id, generation }, payloads));
  const { answer, released } = await ledger.change(
    id,
    moveRule({ from: item.version, generation, delayed }, ledger.times),
  );
  const unused = answer === 'moved' ? released : delayed?.payload;
  if (unused !== undefined) await payloads.done(unused);
  return OUTCOMES[answer];
}

/** A large message is stored again, because its payload contains the due time and expires by it. */
async function retime(
  old: Delayed,
  dueTimeMs: number,
  entry: NonNullable<Delayed['entry']>,
  payloads: PayloadStore,
): Promise<Delayed> {
  const stamp = (message: Message): Message =>
    ATTRIBUTE.deliveredAfter in message.attributes
      ? { ...message, attributes: { ...message.attributes, [ATTRIBUTE.deliveredAfter]: iso(dueTimeMs) } }
      : message;
  const delayed = { ...old, entry, dueTimeMs, scheduleTimeMs: dueTimeMs, message: stamp(old.message) };
  if (old.payload === undefined) return delayed;
  const whole = encodeMessage(stamp((await load(old, payloads)).message));
  return { ...delayed, payload: await payloads.put(deliveryOf(delayed), whole, dueTimeMs) };
}

const TARGET = {
  by: { ...parameter.duration('postpone by this duration, such as 1d'), placeholder: 'DURATION' },
  earlierBy: parameter.duration('bring forward by this duration'),
  to: parameter.time('move to this time'),
} as const;

function targetOf({ desk, input }: Run<parameter.InputOf<typeof TARGET>>): (dueMs: number) => number {
  const { by, earlierBy, to } = input;
  if ([by, earlierBy, to].filter((one) => one !== undefined).length !== 1)
    throw refusedAs('The new time', 'missing or ambiguous', 'exactly one of by, earlierBy and to');
  const shiftMs = toMilliseconds(by ?? '0s') - toMilliseconds(earlierBy ?? '0s');
  const distanceMs = to === undefined ? shiftMs : Date.parse(to) - desk.clock.now();
  if (Math.abs(distanceMs) > LONGEST_DELAY_SECONDS * 1_000)
    throw refused('The new time', by ?? earlierBy ?? to, 'a time within ten years');
  return (dueMs) => (to === undefined ? Math.max(dueMs + shiftMs, 0) : Date.parse(to));
}

const move = kind({
  ...OF_SCHEDULES,
  name: 'schedules move',
  title: 'Move schedules',
  summary: 'Changes the due time of delayed messages. Their content stays the same.',
  parameters: {
    ...TARGET,
    ...SELECTION,
    again: parameter.flag('also move schedules that an earlier plan has moved'),
  },
  isRepeatable: false,
  classes: {
    moved: 'It is delivered at the new time, or by the next sweep if that time has passed.',
    'moved-before':
      'An earlier plan has moved it, and the two moves would add up. Set "again" to move it anyway.',
    ...NOT_PENDING,
  },
  async *candidates(run, remark) {
    const dueTimeOf = targetOf(run);
    const { to, again } = run.input;
    const noteOf = (dueMs: number): string => `from ${iso(dueMs)} to ${iso(dueTimeOf(dueMs))}`;
    for await (const candidate of candidatesOf(run, 'moved', noteOf)) {
      const mover = to === undefined ? moverOf(candidate.version) : undefined;
      if (mover === undefined) yield candidate;
      else {
        remark(
          `Earlier plans have moved schedules of this selection. This plan ${again ? 'moves them again' : 'leaves them out'}.`,
        );
        yield {
          ...candidate,
          class: 'moved-before',
          isIncluded: again,
          note: `${candidate.note}; plan ${mover} moved it`,
        };
      }
    }
  },
  act: (run, item) => moveTo(run, item, targetOf(run)),
});

const deliver = kind({
  ...OF_SCHEDULES,
  name: 'schedules deliver',
  title: 'Deliver schedules now',
  summary: 'Delivers delayed messages before they are due.',
  classes: {
    delivered: 'It is delivered after the next sweep, and not again at its due time.',
    ...NOT_PENDING,
  },
  candidates: (run) => candidatesOf(run, 'delivered', (dueMs) => `instead of ${iso(dueMs)}`),
  act: (run, item) => moveTo(run, item, () => Math.floor(run.desk.clock.now())),
});

const cancel = kind({
  ...OF_SCHEDULES,
  name: 'schedules cancel',
  title: 'Cancel schedules',
  warning: 'This cannot be undone.',
  summary: 'Cancels delayed messages, so that they are never delivered.',
  classes: {
    cancelled: 'Its message is deleted. Publishing its key again, even as a duplicate, schedules it again.',
    ...NOT_PENDING,
  },
  candidates: (run) => candidatesOf(run, 'cancelled', (dueMs) => `due ${iso(dueMs)}`),
  async act({ desk, plan, input }, item) {
    const { ledger, payloads, id } = entryAt(desk, input, item.id);
    const rule: Rule<keyof typeof OUTCOMES> = (entry, nowMs) => {
      if (entry?.generation !== item.version) return { answer: 'superseded' };
      if (entry.state === 'cancelled') return { answer: 'cancelled' };
      // Just above the schedule that the dry run showed: a newer one that is still in the backlog must win.
      const decision = cancelByProgram({ ...entry, version: versionAfter(entry, 0, plan) })(entry, nowMs);
      // A predecessor that is being published is no item of this plan.
      return decision.entry?.state === 'cancelled'
        ? { ...decision, answer: 'cancelled' }
        : { answer: 'tooLate' };
    };
    const { answer, released } = await ledger.change(id, rule);
    if (released !== undefined) await payloads.done(released);
    return OUTCOMES[answer];
  },
});

export const SCHEDULE_KINDS: readonly Kind[] = [move, deliver, cancel];
