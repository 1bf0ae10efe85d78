/** The actions that draft, list, show, apply, pause, resume and stop plans. */
import { PermanentError } from '../../core/errors.ts';
import { type Action, action, type Actor, hasRole } from '../core/action.ts';
import { type Desk, notPossible } from '../core/desk.ts';
import * as parameter from '../core/parameters.ts';
import { rangeOf } from '../core/records.ts';
import { link, links, nextPage } from '../core/view.ts';
import { draft } from '../plans/draft.ts';
import { finalRecord } from '../plans/drive.ts';
import { KINDS, tryToDrive } from './plan-engine.ts';
import {
  ACTIVE,
  changePlan,
  DRAFT_MS,
  isActive,
  type Plan,
  progressOf,
  readPlan,
  STATUSES,
} from '../plans/plan.ts';
import { type Report, reportOf, reportView, stateCell, summaryOf } from './plan-report.ts';

const ID = parameter.required(parameter.text('the ID of the plan'));
const MOST_ACTIVE = 4;
/** A small plan ends within the request that applies it. The sweep drives the rest of a larger one. */
const FIRST_ROUNDS_MS = 1_500;

const CHANGES_A_PLAN = {
  view: (report: Report) => reportView(report),
  next: ({ id }: Report) => ({ action: 'plans show', input: { id } }),
  outcome: (report: Report) => `plan ${report.id} is ${report.state}: ${progressOf(report)}`,
};

export const DRAFTS: readonly Action[] = KINDS.map((kind) => {
  const { name, title, summary, role, parameters, operand } = kind;
  return action({
    name,
    title,
    summary,
    role,
    parameters,
    ...(operand !== undefined && { operand }),
    isDraft: true,
    run: async (desk, input, actor) => reportOf(desk, await draft(desk, kind, input, actor), actor),
    ...CHANGES_A_PLAN,
    exitCode: () => 3,
  });
});

const list = action({
  name: 'plans list',
  title: 'Plans',
  summary: 'Lists the plans of the last 90 days and their progress, newest first.',
  role: 'viewer',
  isInMenu: true,
  parameters: parameter.PAGE,
  async run({ records, clock }, { pageSize: limit, pageToken: after }) {
    const page = await records.list<Plan>('plans', {
      ...rangeOf('byTime', ''),
      limit,
      after,
      isDescending: true,
    });
    return { plans: page.items.map(({ value }) => summaryOf(value, clock.now())), nextPageToken: page.next };
  },
  view: ({ plans, nextPageToken }, input) => [
    {
      kind: 'table',
      title: 'Drafted and applied',
      columns: ['Plan', 'Action', 'State', 'Items', 'Drafted', 'By', 'Reason'],
      rows: plans.map((plan) => [
        link(plan.id, 'plans show', { id: plan.id }),
        KINDS.find(({ name }) => name === plan.action)?.title ?? plan.action,
        stateCell(plan),
        progressOf(plan),
        new Date(plan.draftedAtMs),
        plan.applied?.by ?? plan.draftedBy,
        plan.applied?.reason,
      ]),
      empty: 'There are no plans yet. Changing dead letters, streams, schedules, sagas or jobs creates one.',
    },
    nextPage('plans list', input, nextPageToken),
    links(link('Replay a period', 'replay')),
  ],
});

const show = action({
  name: 'plans show',
  title: 'Plan',
  summary: 'Shows a plan’s dry run or progress. A draft changes nothing until you apply it.',
  role: 'viewer',
  isLive: true,
  operand: 'id',
  parameters: {
    id: ID,
    status: parameter.choice('only the items with this status', STATUSES),
    pageSize: parameter.PAGE.pageSize,
    pageToken: parameter.whole('nextPageToken of the previous page', 0),
  },
  run: async (desk, input, actor) =>
    reportOf(desk, (await readPlan(desk.records, input.id)).value, actor, input),
  view: reportView,
});

/** Moves a plan from one of the states `from` to the state of `to`, unless it has that state already. */
async function transition(
  desk: Desk,
  actor: Actor,
  id: string,
  from: readonly Plan['state'][],
  to: Pick<Plan, 'state' | 'applied' | 'note'>,
  isLimited = true,
): Promise<Report> {
  const { records, clock } = desk;
  const isStart = to.state === 'running';
  const isFull = isStart && isLimited && (await records.count('plans', ACTIVE, MOST_ACTIVE)) === MOST_ACTIVE;
  const { plan } = await changePlan(records, id, (before) => {
    if (before.state === to.state) return { plan: before };
    if (!from.includes(before.state))
      throw notPossible(
        `Plan ${id} is ${before.state}, but this action needs the state ${from.join(' or ')}.`,
      );
    if (isStart && !hasRole(actor, before.role))
      throw new PermanentError(
        'DESK_FORBIDDEN',
        `Plan ${id} needs the role ${before.role}, but your role is ${actor.role}.`,
      );
    if (summaryOf(before, clock.now()).state === 'void')
      throw notPossible(
        `The dry run of plan ${id} is older than ${DRAFT_MS / 60_000} minutes. Draft the plan again.`,
      );
    if (isFull && !isActive(before))
      throw notPossible(
        `${MOST_ACTIVE} plans are running, which is the limit. Wait for one to finish, or pause one.`,
      );
    const after = { ...before, note: undefined, ...to };
    return { plan: after, writes: finalRecord(before, after, clock.now()) };
  });
  const until = { deadline: clock.monotonic() + FIRST_ROUNDS_MS, signal: new AbortController().signal };
  return reportOf(desk, (isStart && (await tryToDrive(desk, plan, until))) || plan, actor);
}

/** Applies a draft with one item. It adds almost no load, so the limit on running plans does not apply. */
export const applySingle = (desk: Desk, actor: Actor, id: string, reason: string): Promise<Report> =>
  transition(
    desk,
    actor,
    id,
    ['draft'],
    { state: 'running', applied: { by: actor.name, how: actor.how, reason } },
    false,
  );

const CONTROL = { role: 'operator', operand: 'id', parameters: { id: ID }, ...CHANGES_A_PLAN } as const;

export const PLAN_ACTIONS: readonly Action[] = [
  list,
  show,
  action({
    ...CONTROL,
    name: 'plans apply',
    title: 'Apply the plan',
    summary: 'Runs a draft: first one item, then ten, then a hundred, then the rest at its rate.',
    parameters: {
      id: ID,
      reason: parameter.required(parameter.text('why you make this change, for the audit log')),
    },
    run: (desk, { id, reason }, actor) =>
      transition(desk, actor, id, ['draft'], {
        state: 'running',
        applied: { by: actor.name, how: actor.how, reason },
      }),
    outcome: ({ id }) => `plan ${id} was applied`,
  }),
  action({
    ...CONTROL,
    name: 'plans pause',
    title: 'Pause the plan',
    summary: 'Starts no more items until you resume the plan.',
    run: (desk, { id }, actor) => transition(desk, actor, id, ['running'], { state: 'paused' }),
  }),
  action({
    ...CONTROL,
    name: 'plans resume',
    title: 'Resume the plan',
    summary: 'Continues a paused plan.',
    run: (desk, { id }, actor) => transition(desk, actor, id, ['paused'], { state: 'running' }),
  }),
  action({
    ...CONTROL,
    name: 'plans stop',
    title: 'Stop the plan',
    summary: 'Ends the plan permanently. Finished items are not undone.',
    run: (desk, { id }, actor) =>
      transition(desk, actor, id, ['running', 'paused'], {
        state: 'stopped',
        note: `${actor.name} stopped it`,
      }),
  }),
];
