import { action } from '../core/action.ts';
import * as parameter from '../core/parameters.ts';
import { type Block, type Cell, link, links } from '../core/view.ts';
import { lookUp } from '../diagnosis/lookup.ts';

const consumer = parameter.text('only this function');
const dateOf = (time: string | undefined): Cell => (time === undefined ? undefined : new Date(time));

export const lookup = action({
  name: 'lookup',
  title: 'Look up',
  summary: 'Says for each function whether it has processed a message. Give one identifier.',
  role: 'viewer',
  isInMenu: true,
  parameters: {
    dedupId: parameter.text('the dedupId of the message'),
    messageId: parameter.text('the ID of a message that has no dedupId'),
    scheduleKey: parameter.text('the key of a schedule or a debounce key'),
    latestKey: parameter.text('the key of newest wins'),
    sequenceKey: parameter.text('the key of a stream, together with a number'),
    number: parameter.whole('the number in that stream', 1),
    consumer,
  },
  run: lookUp,
  view: ({ answers }, { sequenceKey, scheduleKey, dedupId }) => [
    answers.length === 0 && { kind: 'text', text: 'No function that was asked keeps records of this kind.' },
    ...answers.map(
      (answer): Block => ({
        kind: 'facts',
        title: `${answer.consumer}: ${answer.state}`,
        facts: [
          ['Meaning', answer.text],
          ['Done at', dateOf(answer.doneAt)],
          ['Due at', dateOf(answer.dueAt)],
          ['Due at the latest', dateOf(answer.dueBy)],
          ['Version', answer.version],
          ['Counts until', dateOf(answer.countsUntil)],
          ['Message ID', answer.messageId],
          ['Delivery', answer.owner],
          ['Fencing token', answer.fencingToken],
        ],
      }),
    ),
    dedupId !== undefined && {
      kind: 'text',
      text: 'A dead letter that has a sequenceKey or a scheduleKey is listed under that key, not under its dedupId.',
    },
    links(
      link('Look among the dead letters', 'dead-letters list', {
        key: sequenceKey ?? scheduleKey ?? dedupId,
      }),
    ),
  ],
  exitCode: ({ answers }) => (answers.some(({ state }) => state === 'unknown') ? 1 : 0),
});
