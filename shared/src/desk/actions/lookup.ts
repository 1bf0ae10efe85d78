/** Look up: explains what happened to one message, and why it has not arrived. */
import { action } from '../core/action.ts';
import * as parameter from '../core/parameters.ts';
import { type Block, type Cell, link, links, type View } from '../core/view.ts';
import type { Answer } from '../diagnosis/lookup.ts';
import { type Found, search } from '../diagnosis/search.ts';
import { type Finding, findingsOf, isDeadLettered } from './lookup-findings.ts';

const NOT_FOUND = 'Desk found no record of this message.';

export const lookup = action({
  name: 'lookup',
  title: 'Look up',
  summary: 'Shows whether a message was handled, or is delayed, held, a duplicate or a dead letter.',
  role: 'viewer',
  isInMenu: true,
  operand: 'q',
  parameters: {
    q: parameter.text('a dedupId, message ID, scheduleKey, latestKey, sequenceKey or sequenceKey#number'),
    dedupId: parameter.text('the dedupId of the message'),
    messageId: parameter.text('the ID of a message that has no dedupId'),
    scheduleKey: parameter.text('a scheduleKey or debounce key'),
    latestKey: parameter.text('a newest-wins key'),
    sequenceKey: parameter.text('the key of a stream; also give the number'),
    number: parameter.whole('the sequence number in that stream', 1),
    consumer: parameter.text('search only this function or subscriber'),
  },
  async run(desk, input) {
    const found = await search(desk, input);
    return { ...found, verdict: findingsOf(found)[0]?.verdict ?? NOT_FOUND };
  },
  view(found) {
    const [main, ...others] = findingsOf(found);
    return main === undefined ? notFoundView(found) : foundView(found, main, others);
  },
  exitCode: ({ answers }) => (answers.some(({ state }) => state === 'unknown') ? 1 : 0),
});

const notFoundView = ({ limits }: Found): View => [
  { kind: 'text', text: { tone: 'warning', text: NOT_FOUND } },
  links(
    link('Check the backlog', 'traffic'),
    link('Streams with a gap', 'streams list', { state: 'waiting' }),
    link('Dead letters', 'dead-letters groups'),
  ),
  { kind: 'facts', title: 'Messages that Desk cannot see', facts: Object.entries(limits) },
];

function foundView({ answers, deadLetters }: Found, main: Finding, others: readonly Finding[]): View {
  const otherVerdicts = new Set(others.map(({ verdict }) => verdict));
  otherVerdicts.delete(main.verdict);
  return [
    { kind: 'text', text: { tone: main.tone, text: main.verdict } },
    links(...main.steps),
    ...[...otherVerdicts].map((verdict): Block => ({ kind: 'text', text: `Also: ${verdict}` })),
    timelineOf([main, ...others]),
    ...answers
      .filter((answer) => answer.state !== 'no record' && !isDeadLettered(answer, deadLetters))
      .map(recordOf),
  ];
}

const dateOf = (time: string | undefined): Cell => (time === undefined ? undefined : new Date(time));

function timelineOf(findings: readonly Finding[]): Block | undefined {
  // Several consumers may report the same publish.
  const events = new Map(
    findings.flatMap((finding) => finding.events).map((event) => [`${event.at} ${event.title}`, event]),
  );
  if (events.size === 0) return undefined;
  const timeOf = (at: string | undefined): number => (at === undefined ? Number.MAX_VALUE : Date.parse(at));
  return {
    kind: 'table',
    layout: 'timeline',
    title: 'Timeline',
    columns: ['Time', 'Event', 'Details', ''],
    rows: [...events.values()]
      .toSorted((one, other) => timeOf(one.at) - timeOf(other.at))
      .map(({ at, title: text, tone, details = [] }) => [
        dateOf(at),
        tone ? { text, tone } : text,
        details[0],
        details[1],
      ]),
    empty: '',
  };
}

const recordOf = (answer: Answer): Block => ({
  kind: 'facts',
  title: `Record at ${answer.consumer}: ${answer.state}`,
  isFolded: true,
  facts: [
    ...Object.entries(answer.foundBy),
    ['Message ID', answer.messageId],
    ['Version', answer.version],
    ['Due at the latest', dateOf(answer.dueBy)],
    ['Expires', dateOf(answer.countsUntil)],
    ['Delivery', answer.owner],
    ['Fencing token', answer.fencingToken],
  ],
});
