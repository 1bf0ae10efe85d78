/** The report of a plan: its state, its dry run and one page of its items. */
import { type Actor, seesData } from '../core/action.ts';
import { inputText } from '../core/audit.ts';
import type { Desk } from '../core/desk.ts';
import { parseInput } from '../core/parameters.ts';
import { type Block, type Cell, link, links, nextPage, type View } from '../core/view.ts';
import { isInCanary } from '../plans/decide.ts';
import { kindOf } from './plan-engine.ts';
import {
  CHUNK,
  DRAFT_MS,
  type Item,
  type Plan,
  progressOf,
  readChunk,
  type Status,
  statusText,
} from '../plans/plan.ts';

export function summaryOf(plan: Plan, nowMs: number) {
  const { id, action, draftedBy, draftedAtMs, applied, counts, note } = plan;
  const isVoid = plan.state === 'draft' && nowMs > draftedAtMs + DRAFT_MS;
  return {
    id,
    action,
    state: isVoid ? ('void' as const) : plan.state,
    draftedBy,
    draftedAtMs,
    applied,
    counts,
    note,
  };
}

const isEmptyDraft = ({ state, counts }: ReturnType<typeof summaryOf> | Plan): boolean =>
  state === 'draft' && counts.pending === 0;

type Page = Readonly<{ status?: Status | undefined; pageSize: number; pageToken?: number | undefined }>;

export async function reportOf(desk: Desk, plan: Plan, actor: Actor, page: Page = { pageSize: 20 }) {
  const kind = kindOf(plan);
  const input = parseInput(kind.parameters, plan.input);
  const { items, next } = await itemsOf(desk, plan, page);
  const classes = plan.classes.map(({ name }) => name);
  const steps =
    isEmptyDraft(plan) && items[0]
      ? kind.instead?.(input, classes, items[0])
      : [plan.state === 'done' && kind.afterwards?.(input)];
  return {
    ...summaryOf(plan, desk.clock.now()),
    input: seesData(actor) ? inputText(input) : 'hidden',
    remarks: plan.remarks,
    classes: plan.classes.map((one) => ({ ...one, meaning: kind.classes[one.name] })),
    items: items.map((item) => {
      const { id, class: name, status, note } = item;
      return { id, class: name, status, note, page: kind.page?.(input, item) };
    }),
    nextSteps: (steps ?? []).filter((step) => typeof step === 'object'),
    nextPageToken: next?.toString(),
  };
}

export type Report = Awaited<ReturnType<typeof reportOf>>;

async function itemsOf({ records }: Desk, plan: Plan, { status, pageSize, pageToken = 0 }: Page) {
  const items: Item[] = [];
  const all = status === undefined ? plan.size : plan.counts[status];
  let chunk: readonly Item[] = [];
  for (let index = pageToken; index < plan.size && items.length < all; index += 1) {
    if (items.length === pageSize) return { items, next: index };
    if (index === pageToken || index % CHUNK === 0)
      chunk = await readChunk(records, plan, Math.floor(index / CHUNK));
    const item = chunk[index % CHUNK];
    if (item !== undefined && (status ?? item.status) === item.status) items.push(item);
  }
  return { items };
}

export function stateCell(plan: ReturnType<typeof summaryOf>): Cell {
  const { state, counts } = plan;
  if (state === 'stopped') return { text: state, tone: 'error' };
  if (state === 'done') return { text: state, tone: counts.failed > 0 ? 'warning' : 'good' };
  return state === 'running' && isInCanary(plan) ? 'running its canary' : state;
}

export function reportView(report: Report, { status, pageSize }: Partial<Page> = {}): View {
  const { id, state, applied, counts } = report;
  const only = (one: Status) =>
    counts[one] > 0 && one !== status && link(`Only ${one} items`, 'plans show', { id, status: one });
  return [
    {
      kind: 'facts',
      title: `Plan ${id}: ${report.action}`,
      facts: [
        ['state', stateCell(report)],
        ['note', report.note],
        ['items', progressOf(report)],
        ['input', report.input],
        ['drafted', new Date(report.draftedAtMs)],
        ['drafted by', report.draftedBy],
        ['applied by', applied?.by],
        ['reason', applied?.reason],
      ],
    },
    links(
      state === 'running' && link('Pause', 'plans pause', { id }),
      state === 'paused' && link('Resume', 'plans resume', { id }),
      (state === 'running' || state === 'paused') && link('Stop', 'plans stop', { id }),
    ),
    {
      kind: 'table',
      title: 'Dry run',
      columns: ['Class', 'Count', 'In the plan', 'Prediction'],
      rows: report.classes.map(({ name, count, isIncluded, meaning }) => [
        name,
        count,
        isIncluded ? 'yes' : 'no',
        meaning,
      ]),
      empty: 'The selection is empty.',
    },
    ...report.remarks.map((text): Block => ({ kind: 'text', text })),
    isEmptyDraft(report) && { kind: 'text', text: 'This plan has nothing to apply.' },
    links(...report.nextSteps),
    state === 'draft' &&
      counts.pending > 0 && {
        kind: 'form',
        call: link('Apply this plan', 'plans apply', { id }),
        ask: ['reason'],
      },
    report.classes.length > 0 && {
      kind: 'table',
      title: 'Items',
      columns: ['Item', 'Class', 'Status', 'Note'],
      rows: report.items.map((item) => [
        item.page === undefined ? item.id : { ...item.page, text: item.id },
        item.class,
        item.status === 'failed' ? { text: 'failed', tone: 'error' } : statusText(item.status, state),
        item.note,
      ]),
      empty: 'No item has this status.',
    },
    nextPage('plans show', { id, status, pageSize }, report.nextPageToken),
    report.nextPageToken !== undefined && links(only('failed'), only('changed'), only('excluded')),
  ];
}
