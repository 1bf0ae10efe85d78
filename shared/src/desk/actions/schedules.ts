/** Looking at the schedules that have a key. What an operator can do about them is in schedule-plans.ts. */
import { entryId } from '../../schedules/entry.ts';
import { viewOf } from '../../schedules/views.ts';
import { load } from '../../tasks/claim-check.ts';
import { type Action, action, seesData } from '../core/action.ts';
import { CONSUMER, consumersWith, otherConsumerLinks } from '../core/consumers.ts';
import type { DescribedFunction } from '../core/description.ts';
import { type Desk, notFound } from '../core/desk.ts';
import { contentOf, contentView } from '../core/message-view.ts';
import * as parameter from '../core/parameters.ts';
import { link, links, nextPage, onThisPage, type Values } from '../core/view.ts';

export const SCHEDULING = consumersWith(({ delays }) => delays !== undefined && delays.ledger !== 'off');

export const FILTER = {
  consumer: CONSUMER,
  prefix: parameter.text('only keys that begin with this'),
  from: parameter.time('only those due at or after this time'),
  before: parameter.time('only those due before this time'),
} as const;

export async function pageOf(
  desk: Desk,
  described: DescribedFunction,
  { prefix = '', from, before }: parameter.InputOf<typeof FILTER>,
  page: Readonly<{ limit: number; after?: string }>,
) {
  const { consumer, source } = described;
  // With a time and without a prefix the ledger sorts by due time.
  const beforeMs = before === undefined ? Number.MAX_SAFE_INTEGER : Date.parse(before);
  const { items, next } = await desk
    .storesOf(described)
    .ledger.list({ consumer, source, prefix, beforeMs, ...page });
  return {
    items: items.filter(({ dueTimeMs = 0 }) => from === undefined || dueTimeMs >= Date.parse(from)),
    next,
  };
}

export function entryAt(desk: Desk, input: Readonly<{ consumer: string | undefined }>, key: string) {
  const described = SCHEDULING.named(desk, input);
  const { consumer, source } = described;
  const { ledger, payloads } = desk.storesOf(described);
  return { ledger, payloads, consumer, id: entryId({ consumer, source, key }) };
}

const changesOf = (what: string, input: Values) => [
  link(`Move ${what}`, 'schedules move', input),
  link(`Deliver ${what} now`, 'schedules deliver', input),
  link(`Cancel ${what}`, 'schedules cancel', input),
];

const list = action({
  name: 'schedules list',
  title: 'Schedules',
  summary: 'Lists the pending schedules that have a key: by due time, or by key where a prefix is given.',
  role: 'viewer',
  isInMenu: true,
  parameters: { ...FILTER, ...parameter.PAGE },
  async run(desk, input) {
    const { pageSize: limit, pageToken: after } = input;
    const { described, whose } = SCHEDULING.listed(desk, input);
    const { items, next } = await pageOf(desk, described, input, { limit, ...(after && { after }) });
    const schedules = items.map((entry) => ({
      ...viewOf(entry),
      isLate: (entry.dueTimeMs ?? 0) < desk.clock.now(),
    }));
    return { ...whose, schedules, nextPageToken: next };
  },
  view: (
    { consumer, otherConsumers, schedules, nextPageToken },
    { prefix, from, before, pageSize, pageToken },
  ) => [
    (prefix ?? from ?? before) !== undefined &&
      links(...changesOf('all', { consumer, prefix, from, before })),
    { kind: 'text', text: `These are the schedules of ${consumer}.` },
    otherConsumerLinks('schedules list', otherConsumers),
    {
      kind: 'table',
      title: 'Pending',
      columns: ['Key', 'Due', 'State'],
      rows: schedules.map(({ key, deliverAt, state, isLate }) => [
        link(key, 'schedules show', { consumer, key }),
        deliverAt,
        isLate ? { text: `${state}, late`, tone: 'warning' } : state,
      ]),
      empty: `No schedule${onThisPage(pageToken, nextPageToken)} fits the filter.`,
      select: {
        parameter: 'keys',
        values: schedules.map(({ key }) => key),
        calls: changesOf('the selected', { consumer }),
      },
    },
    nextPage('schedules list', { consumer, prefix, from, before, pageSize }, nextPageToken),
  ],
});

const show = action({
  name: 'schedules show',
  title: 'Schedule',
  summary: 'Shows a schedule and the message that it will deliver.',
  role: 'viewer',
  operand: 'key',
  parameters: { key: parameter.required(parameter.text('its scheduleKey')), consumer: CONSUMER },
  async run(desk, input, actor) {
    const { ledger, payloads, consumer, id } = entryAt(desk, input, input.key);
    const { entry } = await ledger.read(id);
    if (entry === undefined) throw notFound(`schedule ${input.key} of ${consumer}`);
    const { delayed } = entry;
    const content =
      delayed && seesData(actor) ? contentOf((await load(delayed, payloads)).message) : undefined;
    return { ...viewOf(entry), consumer, topic: delayed?.topic, content };
  },
  view: ({ key, consumer, state, deliverAt, topic, content }) => [
    {
      kind: 'facts',
      title: `Schedule ${key} of ${consumer}`,
      facts: [
        ['state', state],
        ['due', deliverAt],
        ['topic', topic],
      ],
    },
    topic !== undefined && links(...changesOf('it', { consumer, keys: key })),
    ...contentView(content),
  ],
});

export const SCHEDULE_LISTS: readonly Action[] = [list, show];
