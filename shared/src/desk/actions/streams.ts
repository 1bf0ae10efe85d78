/** Looking at the streams of in-order delivery. What an operator can do about one is in stream-plans.ts. */
import { deadLettering } from '../../dead-letter/dead-lettering.ts';
import type { StreamOperations, StreamView } from '../../order/admin.ts';
import { loadHeld } from '../../order/failure.ts';
import { orderedDelivery } from '../../order/in-order.ts';
import { type Action, action, seesData } from '../core/action.ts';
import { CONSUMER, consumersWith, otherConsumerLinks } from '../core/consumers.ts';
import type { DescribedFunction } from '../core/description.ts';
import { type Desk, notFound, streamRefOf } from '../core/desk.ts';
import { contentOf, contentView } from '../core/message-view.ts';
import * as parameter from '../core/parameters.ts';
import { type Cell, link, links, nextPage, type Values } from '../core/view.ts';

export const ORDERED = consumersWith(({ streams }) => streams !== undefined);

export function operationsOf(desk: Desk, described: DescribedFunction): StreamOperations {
  const { streams, payloads } = desk.storesOf(described);
  return orderedDelivery(streams, {
    clock: desk.clock,
    payloads,
    streamScope: described.streams?.scope ?? 'source',
    deadLetters: deadLettering(desk.publisher, described.deadLetterTopic),
  });
}

function statusCell({ status: text, uncountedFailures }: StreamView): Cell {
  if (text === 'blocked') return { text, tone: 'error' };
  return text === 'waiting' || uncountedFailures !== undefined ? { text, tone: 'warning' } : text;
}

function obstacleOf({ poison, waitingSince, next, uncountedFailures }: StreamView): string | undefined {
  if (poison !== undefined) return `number ${next} is poison: ${poison.code}: ${poison.text}`;
  if (uncountedFailures !== undefined)
    return `number ${next} has ${uncountedFailures} failures that do not count as attempts; the log has the cause`;
  return waitingSince && `number ${next} is missing`;
}

const changesOf = (state: string, what: string, input: Values) => [
  ...(state === 'waiting' ? [] : [link(`Resume ${what}`, 'streams resume', input)]),
  ...(state === 'blocked' ? [] : [link(`Repair ${what} from the outbox`, 'streams repair', input)]),
  link(`Skip what holds ${what} up`, 'streams skip', input),
];

const list = action({
  name: 'streams list',
  title: 'Ordered streams',
  summary: 'Lists the streams of a function; those that are blocked or wait come with the oldest first.',
  role: 'viewer',
  isInMenu: true,
  parameters: {
    consumer: CONSUMER,
    state: parameter.withDefault(
      parameter.choice('their state', ['any', 'blocked', 'waiting', 'due']),
      'any',
    ),
    ...parameter.PAGE,
  },
  async run(desk, input) {
    const { state, pageSize, pageToken } = input;
    const { described, whose } = ORDERED.listed(desk, input);
    const page = await operationsOf(desk, described).list(whose.consumer, {
      state,
      pageSize,
      ...(pageToken && { pageToken }),
    });
    const { source } = streamRefOf(described, '');
    return {
      ...whose,
      ...page,
      streams: page.streams.filter((one) => one.source === source),
      ofOtherSources: page.streams.filter((one) => one.source !== source),
      unreadable: page.unreadable.map(({ key }) => key),
    };
  },
  view: (
    { consumer, otherConsumers, streams, ofOtherSources, unreadable, nextPageToken },
    { state, pageSize },
  ) => [
    { kind: 'text', text: `These are the streams of ${consumer}.` },
    otherConsumerLinks('streams list', otherConsumers, { state }),
    links(
      ...['blocked', 'waiting'].map(
        (one) => one !== state && link(`Only the ${one} ones`, 'streams list', { consumer, state: one }),
      ),
      ...(streams.length > 0 && (state === 'blocked' || state === 'waiting')
        ? changesOf(state, 'all', { consumer, state })
        : []),
    ),
    {
      kind: 'table',
      title: `In ${state === 'any' ? 'any state' : `the state ${state}`}`,
      columns: ['Key', 'State', 'Done up to', 'Held', 'Since', 'Why'],
      rows: streams.map((one) => [
        link(one.key, 'streams show', { consumer, key: one.key }),
        statusCell(one),
        one.last,
        one.held,
        one.poison?.at ?? one.waitingSince,
        obstacleOf(one),
      ]),
      empty: `${consumer} has no such stream.`,
      select: {
        parameter: 'keys',
        values: streams.map(({ key }) => key),
        calls: changesOf(state, 'the selected', { consumer }),
      },
    },
    ofOtherSources.length > 0 && {
      kind: 'table',
      title: 'Of other sources, which only the command "streams" reaches, with --source',
      columns: ['Key', 'Source', 'State', 'Held'],
      rows: ofOtherSources.map((one) => [one.key, one.source, statusCell(one), one.held]),
      empty: '',
    },
    unreadable.length > 0 && { kind: 'text', text: `This version cannot read: ${unreadable.join(', ')}` },
    nextPage('streams list', { consumer, state, pageSize }, nextPageToken),
  ],
});

/** A held message is read whole, and may have almost a megabyte. */
const MOST_HELD = 20;

const show = action({
  name: 'streams show',
  title: 'Stream',
  summary: 'Shows how far a stream is, what it holds, and the message that blocks it.',
  role: 'viewer',
  operand: 'key',
  parameters: { key: parameter.required(parameter.text('its sequenceKey')), consumer: CONSUMER },
  async run(desk, input, actor) {
    const described = ORDERED.named(desk, input);
    const { streams, payloads } = desk.storesOf(described);
    const ref = streamRefOf(described, input.key);
    const stream = await operationsOf(desk, described).inspect(ref);
    if (stream === undefined) throw notFound(`stream ${input.key} of ${described.consumer}`);
    const held = await streams.held(ref, stream.next, MOST_HELD);
    const poison = seesData(actor) ? held.find(({ number }) => number === stream.poison?.number) : undefined;
    return {
      ...stream,
      consumer: described.consumer,
      heldNumbers: held.map(({ number }) => number),
      content: poison && contentOf(await loadHeld(payloads, ref, poison)),
    };
  },
  view(stream) {
    const { consumer, key, gap, poison, held, heldNumbers, skipped } = stream;
    const more = held > heldNumbers.length ? `, and ${held - heldNumbers.length} more` : '';
    return [
      {
        kind: 'facts',
        title: `Stream ${key} of ${consumer}`,
        facts: [
          ['state', statusCell(stream)],
          ['why', obstacleOf(stream)],
          ['since', poison?.at ?? stream.waitingSince],
          ['done up to', stream.last],
          ['missing', gap && rangeText(gap)],
          ['held numbers', held === 0 ? 'nothing' : heldNumbers.join(', ') + more],
          ['skipped', skipped.map(rangeText).join(', ') || undefined],
          ['attempts', stream.attempts || undefined],
          ['next try', stream.nextTryAt],
          ['leased until', stream.leasedUntil],
          ['epoch', stream.epoch],
        ],
      },
      links(
        link('Its dead letters', 'dead-letters list', { consumer, key }),
        ...(poison || gap ? changesOf(poison ? 'blocked' : 'waiting', 'it', { consumer, keys: key }) : []),
        gap && link(`Fill in number ${gap.from}`, 'streams fill', { consumer, key, number: gap.from }),
      ),
      ...contentView(stream.content),
    ];
  },
});

export const rangeText = ({ from, to }: Readonly<{ from: number; to: number }>): string =>
  from === to ? String(from) : `${from} to ${to}`;

export const STREAM_LISTS: readonly Action[] = [list, show];
