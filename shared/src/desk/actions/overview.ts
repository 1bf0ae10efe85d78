/**
 * The first page for the person on call: what is wrong, in words, and one row of figures for each function. A figure that
 * cannot be read is `unknown` and hides no other.
 */
import { action } from '../core/action.ts';
import { countOpen } from '../dead-letters/lists.ts';
import type { DescribedFunction } from '../core/description.ts';
import type { Desk } from '../core/desk.ts';
import { jobWatch } from './jobs.ts';
import { oldestPendingMs, outboxWatches } from './outbox.ts';
import { sagaWatches } from './sagas.ts';
import { type Block, type Cell, type Link, link, type Values } from '../core/view.ts';
import { problemBlocks, tallyOf } from './diagnosis.ts';
import { askingOnce, type SeriesName } from '../core/cloud.ts';
import { diagnose, hasPassed } from '../diagnosis/doctor.ts';
import { judgeThresholds, presentValue, rounded } from '../core/traffic.ts';

/** Undefined where the function has no such stage. */
type Figure = number | `${number}+` | 'unknown' | undefined;

const isSome = (figure: Figure = 0): boolean => figure !== 0 && figure !== 'unknown';

/** Late schedules are listed to be counted, a read for each. */
const MOST_LATE = 20;
const LATE_MS = 60_000;

export const overview = action({
  name: 'overview',
  title: 'Overview',
  summary: 'Says what is wrong, and what waits at each function.',
  role: 'viewer',
  isInMenu: true,
  isLive: 'slowly',
  parameters: {},
  async run(given) {
    const desk = { ...given, cloud: askingOnce(given.cloud) };
    const [{ at, findings }, rows, { stuck, unread }, openDeadLetters] = await Promise.all([
      diagnose(desk),
      Promise.all(desk.description.functions.map((described) => figuresOf(desk, described))),
      stuckWork(desk),
      // Also those of the republisher, and of a function that is no longer described.
      countOpen(desk.records).catch((): Figure => 'unknown'),
    ]);
    return {
      at,
      passed: hasPassed({ at, findings }),
      skippedChecks: findings.filter(({ status }) => status === 'skipped').length,
      openDeadLetters,
      stuck,
      unread,
      problems: findings.filter(({ status }) => status === 'fail' || status === 'warn'),
      functions: rows.map((row) => ({
        ...row,
        checks: tallyOf(findings.filter(({ consumers }) => consumers.includes(row.consumer))),
      })),
    };
  },
  view: ({ passed, problems, skippedChecks, openDeadLetters, stuck, unread, functions }) => [
    !passed &&
      problems.every(({ status }) => status !== 'fail') && {
        kind: 'text',
        text: { ...link('The doctor could not read the subscriptions.', 'doctor'), tone: 'error' },
      },
    ...problemBlocks(problems.filter(({ status }) => status === 'fail')),
    needsOperator(
      isSome(openDeadLetters) && link('Dead letters are open', 'dead-letters groups'),
      ...functions.flatMap(({ consumer, blockedStreams, waitingStreams, lateSchedules }) => [
        isSome(blockedStreams) &&
          link(`Streams of ${consumer} are blocked`, 'streams list', { consumer, state: 'blocked' }),
        isSome(waitingStreams) &&
          link(`Streams of ${consumer} wait behind a gap`, 'streams list', { consumer, state: 'waiting' }),
        isSome(lateSchedules) && link(`Schedules of ${consumer} are late`, 'schedules list', { consumer }),
      ]),
      ...stuck,
    ),
    ...functions.map(
      ({ consumer, crossed }): Block | false =>
        crossed.length > 0 && {
          kind: 'facts',
          title: `${consumer} does not keep up`,
          facts: [
            ['Found', { tone: 'warning', text: crossed.join(' ') }],
            ['Steps', { text: 'docs/incidents/backlog.md', isIncident: true }],
          ],
        },
    ),
    unread.length > 0 && {
      kind: 'text',
      text: { tone: 'warning', text: `The desk could not read ${unread.join(', ')}.` },
    },
    passed &&
      problems.length === 0 && {
        kind: 'text',
        text: `The doctor found no problem. Checks that it skipped: ${skippedChecks}.`,
      },
    {
      kind: 'table',
      title: 'Functions',
      columns: [
        'Function',
        'Backlog',
        'Oldest (s)',
        'Lateness (s)',
        'Dead letters',
        'Blocked streams',
        'Gaps',
        'Late schedules',
        'Outbox (s)',
        'Doctor',
      ],
      rows: functions.map(({ consumer, ...row }) => {
        const cell = (figure: Figure, page: string, input: Values = {}): Cell =>
          figure === undefined ? undefined : link(String(figure), page, { consumer, ...input });
        const alarm = (figure: Figure, page: string, input: Values = {}): Cell =>
          isSome(figure)
            ? { ...link(String(figure), page, { consumer, ...input }), tone: 'warning' }
            : cell(figure, page, input);
        const hasFailed = problems.some(
          ({ status, consumers }) => status === 'fail' && consumers.includes(consumer),
        );
        return [
          consumer,
          cell(row.backlog, 'traffic'),
          cell(row.oldestSeconds, 'traffic'),
          cell(row.latenessSeconds, 'traffic'),
          alarm(row.deadLetters, 'dead-letters groups'),
          alarm(row.blockedStreams, 'streams list', { state: 'blocked' }),
          alarm(row.waitingStreams, 'streams list', { state: 'waiting' }),
          alarm(row.lateSchedules, 'schedules list'),
          cell(row.outboxSeconds, 'outbox status'),
          { ...link(row.checks, 'doctor', { consumer }), ...(hasFailed && { tone: 'error' }) },
        ];
      }),
      empty: 'The description has no function.',
    },
    {
      kind: 'text',
      text: link(`Open dead letters of all consumers: ${openDeadLetters}`, 'dead-letters groups'),
    },
    ...problemBlocks(problems.filter(({ status }) => status === 'warn')),
  ],
  exitCode: ({ passed }) => (passed ? 0 : 1),
});

function needsOperator(...all: readonly (Link | false)[]): Block | false {
  const links = all.filter((one) => one !== false);
  return links.length > 0 && { kind: 'links', warning: 'Needs an operator', links };
}

/** What waits for an operator and shows in no function's figures, and where the desk could not look for it. */
async function stuckWork(desk: Desk) {
  const watches = [...outboxWatches(desk), ...sagaWatches(desk), jobWatch(desk)];
  const answers = await Promise.all(watches.map((watch) => watch.holds().catch(() => 'unknown')));
  return {
    stuck: watches.flatMap((watch, index) => (answers[index] === true ? watch.link : [])),
    unread: watches.flatMap(({ subject }, index) => (answers[index] === 'unknown' ? subject : [])),
  };
}

async function figuresOf(desk: Desk, described: DescribedFunction) {
  const { consumer, source, streams, delays, hasOutbox } = described;
  const stores = desk.storesOf(described);
  const figure = async (applies: unknown, read: () => Promise<Figure>): Promise<Figure> =>
    applies ? read().catch(() => 'unknown') : undefined;
  const latest = async (series: SeriesName): Promise<Figure> => {
    const value = await presentValue(desk, described, series);
    return value === undefined ? 'unknown' : rounded(value);
  };
  const late = async (): Promise<Figure> => {
    const beforeMs = desk.clock.now() - LATE_MS;
    const { items, next } = await stores.ledger.list({
      consumer,
      source,
      prefix: '',
      beforeMs,
      limit: MOST_LATE,
    });
    return next === undefined ? items.length : `${items.length}+`;
  };
  const [
    thresholds,
    backlog,
    oldestSeconds,
    latenessSeconds,
    deadLetters,
    blockedStreams,
    waitingStreams,
    lateSchedules,
    outboxSeconds,
  ] = await Promise.all([
    judgeThresholds(desk, described),
    figure(true, () => latest('backlog')),
    figure(true, () => latest('oldest')),
    figure(delays, () => latest('lateness')),
    figure(true, () => countOpen(desk.records, consumer)),
    figure(streams, () => stores.streams.count(consumer, 'blocked')),
    figure(streams, () => stores.streams.count(consumer, 'waiting')),
    figure(delays && delays.ledger !== 'off', late),
    figure(hasOutbox, async () => rounded((await oldestPendingMs(stores.outbox)) / 1_000)),
  ]);
  const crossed = thresholds.filter(({ state }) => state === 'crossed').map(({ text }) => text);
  return {
    consumer,
    crossed,
    backlog,
    oldestSeconds,
    latenessSeconds,
    deadLetters,
    blockedStreams,
    waitingStreams,
    lateSchedules,
    outboxSeconds,
  };
}
