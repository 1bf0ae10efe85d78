/** Mutants that each remove one rule of notices, by changing what the worker receives or what the republisher reads. */
import { omitAttributes } from '#shared/core/attributes.ts';
import type { Attributes, Message } from '#shared/core/message.ts';
import type { Decision } from '#shared/schedules/decide.ts';
import type { Entry, Notice } from '#shared/schedules/entry.ts';
import { NEVER } from '#shared/schedules/notices.ts';
import { catchMutants } from '../engine/catch-mutants.ts';
import { type Invariant, judgeNotices } from './notice-model.ts';
import { noticePrograms } from './notice-programs.ts';
import { runNoticeProgram, type Way } from './run-notice-program.ts';

const LOST = 'no wanted reminder is lost';
const LATE = 'a wanted reminder is on time';
const OUTDATED = 'no outdated reminder arrives';
const WEEK_MS = 7 * 86_400_000;

const isChange = ({ subscription = '' }: Message): boolean => subscription.endsWith('-schedule-changes');

const pushing = (kind: 'changes' | 'dead letters', edit: (attributes: Attributes) => Attributes): Way => ({
  pushed: (message) =>
    isChange(message) === (kind === 'changes')
      ? { ...message, attributes: edit(message.attributes) }
      : message,
});
const without =
  (...names: string[]) =>
  (attributes: Attributes) =>
    omitAttributes(attributes, names);

const reading = (edit: (notices: readonly Notice[], entry: Entry) => readonly Notice[]): Way => ({
  wrapLedger: (ledger) => ({
    ...ledger,
    change: (id, rule, readsNotices) =>
      ledger.change(
        id,
        (entry, nowMs, notices) => rule(entry, nowMs, entry && notices && edit(notices, entry)),
        readsNotices,
      ),
  }),
});
const readingEach = (edit: (notice: Notice, entry: Entry) => Partial<Notice>): Way =>
  reading((notices, entry) => notices.map((notice) => ({ ...notice, ...edit(notice, entry) })));

type Decide = (nowMs: number) => Decision<unknown>;

/** Replaces each decision of the republisher. */
const deciding = (
  edit: (decision: Decision<unknown>, decide: Decide, dueTimeMs: number) => Decision<unknown>,
): Way => ({
  wrapLedger: (ledger) => ({
    ...ledger,
    change: (id, rule, readsNotices) =>
      ledger.change(
        id,
        (entry, nowMs, notices) =>
          edit(rule(entry, nowMs, notices), (atMs) => rule(entry, atMs, notices), entry?.dueTimeMs ?? 0),
        readsNotices,
      ),
  }),
});

const isHold = ({ answer }: Decision<unknown>): boolean => Object.hasOwn(Object(answer), 'recheckMs');

const mutants: readonly Readonly<{ name: string; breaks: Invariant; way: Way }>[] = [
  { name: 'a republisher that reads no notices', breaks: OUTDATED, way: reading(() => []) },
  {
    name: 'only a cancellation holds a schedule',
    breaks: OUTDATED,
    way: reading((notices) => notices.filter(({ when }) => when === NEVER)),
  },
  {
    name: 'notices that all keys share',
    breaks: LOST,
    way: pushing('changes', (attributes) => ({ ...attributes, scheduleKey: 'a' })),
  },
  {
    name: 'a notice that ignores the commit stamp',
    breaks: LOST,
    way: pushing('changes', without('originPublishTime')),
  },
  {
    name: "a notice that trusts a publisher's fast clock",
    breaks: OUTDATED,
    way: readingEach(({ originMs }) => ({ atMs: originMs })),
  },
  {
    name: 'a change that is older than the schedule holds it',
    breaks: LOST,
    way: readingEach(({ atMs }, { version }) => ({ atMs: atMs < version.atMs ? version.atMs + 1 : atMs })),
  },
  {
    name: 'a change after the due time holds the schedule',
    breaks: LOST,
    way: readingEach(({ atMs }, { dueTimeMs = 0 }) => ({ atMs: Math.min(atMs, dueTimeMs - 1) })),
  },
  {
    name: 'the first change decides, and not the last',
    breaks: OUTDATED,
    way: reading((notices, { version }) => notices.filter(({ atMs }) => atMs > version.atMs).slice(0, 1)),
  },
  {
    name: 'a change that keeps the time holds the schedule',
    breaks: LATE,
    way: readingEach(({ when }) => (when === 'withdrawn' ? {} : { when: NEVER })),
  },
  {
    name: 'a notice without the start of its series',
    breaks: OUTDATED,
    way: readingEach(() => ({ startMs: 0 })),
  },
  {
    name: 'a notice without the end of its series',
    breaks: OUTDATED,
    way: readingEach(() => ({ endMs: Infinity })),
  },
  {
    name: 'a notice for an oversized recurring edit',
    breaks: LOST,
    way: { pushed: (message) => ({ ...message, data: message.data.subarray(0, 10) }) },
  },
  {
    name: 'a notice for a change with an invalid attribute',
    breaks: LATE,
    way: pushing('changes', (attributes) =>
      attributes['cancel'] === 'perhaps' ? omitAttributes(attributes, ['cancel']) : attributes,
    ),
  },
  {
    name: 'a notice for a change with a misspelled attribute',
    breaks: LATE,
    way: pushing('changes', without('Cancel', 'schedule_cron', 'schedule_time_zone')),
  },
  {
    name: "a rejected change's dead letter withdraws nothing",
    breaks: LOST,
    way: pushing('dead letters', without('deadLetterReason')),
  },
  {
    name: 'the dead letter of a change that Pub/Sub gave up withdraws its notice',
    breaks: OUTDATED,
    way: pushing('dead letters', (attributes) => ({ deadLetterReason: 'REJECTED', ...attributes })),
  },
  {
    name: 'a withdrawal that leaves the schedule to the backoff of the sweep',
    breaks: LATE,
    way: { wrapWorkerLedger: (ledger) => ({ ...ledger, change: async (_id, rule) => rule(undefined, 0) }) },
  },
  {
    name: 'a notice that ends the schedule instead of holding it',
    breaks: LOST,
    way: deciding((decision, decide, dueTimeMs) =>
      isHold(decision) ? decide(dueTimeMs + WEEK_MS) : decision,
    ),
  },
  {
    name: 'a hold that outlasts its notice',
    breaks: OUTDATED,
    way: deciding((decision, decide, dueTimeMs) =>
      decision.answer === 'drop' ? decide(dueTimeMs) : decision,
    ),
  },
  {
    name: 'a series that is published again takes over its held occurrence',
    breaks: OUTDATED,
    way: { wrapConsumerLedger: (ledger) => ({ ...ledger, change: (id, rule) => ledger.change(id, rule) }) },
  },
  {
    name: 'a held series that waits for the sweep',
    breaks: LATE,
    way: deciding((decision) => (isHold(decision) ? { answer: { recheckMs: undefined } } : decision)),
  },
  {
    name: 'another expression holds an occurrence that it contains',
    breaks: LOST,
    way: readingEach(({ when }, { repeat }) =>
      repeat && when.startsWith('*') && !when.startsWith(repeat.cron) ? { when: NEVER } : {},
    ),
  },
  {
    name: 'a republisher that does not record its publish',
    breaks: 'no reminder is repeated',
    way: deciding((decision) =>
      decision.entry?.state === 'delivered' ? { answer: decision.answer } : decision,
    ),
  },
];

const asBuilt: Way = {};

await catchMutants(
  {
    asBuilt,
    mutants,
    schedules: noticePrograms,
    play: async (way: Way, program) => judgeNotices(program, await runNoticeProgram(way, program)),
  },
  {
    numRuns: 500,
    caughtBy: [14, 24, 31, 9, 14, 1, 231, 40, 130, 125, 48, 205, 125, 4, 9, 34, 24, 14, 34, 475, 98, 98, 1],
  },
);
