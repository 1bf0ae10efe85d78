/** The read-only actions for dead letters: groups, lists and downloads. */
import { type Action, action } from '../core/action.ts';
import { notPossible } from '../core/desk.ts';
import * as parameter from '../core/parameters.ts';
import { rangeOf, type Records } from '../core/records.ts';
import { link, links, nextPage, onThisPage, type Values } from '../core/view.ts';
import {
  type DeadLetter,
  groupPrefixOf,
  messageOf,
  originalOf,
  patternOf,
  readDeadLetter,
  STATE_LABELS,
  STATES,
  summaryOf,
} from './dead-letter.ts';
import { findGroups } from './find-groups.ts';
import { redactor } from './redact.ts';
import { FILTER, ID, pageOf, select, SELECTION } from './selection.ts';
import { show } from './show.ts';

const STATE = parameter.withDefault(parameter.choice('their state', STATES), 'open');

/** Firestore bills one read per 1,000 counted documents, so counting a group costs at most 10 reads. */
const MOST_COUNTED = 10_000;
const GROUPS = 20;
const GROWING_MS = 5 * 60_000;

export async function countOpen(records: Records, consumer?: string): Promise<number | `${number}+`> {
  const count = await records.count(
    'dead-letters',
    rangeOf('byGroup', `open/${consumer === undefined ? '' : groupPrefixOf(consumer)}`),
    MOST_COUNTED,
  );
  return count === MOST_COUNTED ? `${MOST_COUNTED}+` : count;
}

const countText = (count: number): string =>
  `${count.toLocaleString('en')}${count === MOST_COUNTED ? '+' : ''}`;

const groups = action({
  name: 'dead-letters groups',
  title: 'Dead letters',
  summary: 'Lists messages that failed permanently, grouped by consumer and error.',
  role: 'viewer',
  isInMenu: true,
  parameters: { consumer: FILTER.consumer, state: STATE, pageToken: parameter.PAGE.pageToken },
  async run({ records, clock }, { consumer, state, pageToken: after }) {
    const firsts = await findGroups(records, { state, consumer, after }, GROUPS + 1);
    const found = await Promise.all(
      firsts.slice(0, GROUPS).map((first) => groupFrom(records, first, clock.now())),
    );
    return {
      groups: found.toSorted((one, other) => other.count - one.count),
      nextPageToken: firsts.length > GROUPS ? found.at(-1)?.group : undefined,
    };
  },
  view: ({ groups: found, nextPageToken }, input) => [
    {
      kind: 'table',
      title: `Groups of ${STATE_LABELS[input.state]} dead letters`,
      columns: ['Reason', 'Latest error', 'Count', 'Consumer', 'Newest', 'Group'],
      rows: found.map((one) => [
        link(one.reason, 'dead-letters list', { group: one.group, state: input.state }),
        one.latestError,
        one.isGrowing ? { text: `${countText(one.count)}, growing`, tone: 'warning' } : countText(one.count),
        one.consumer,
        new Date(one.newestMs),
        one.group,
      ]),
      empty: `There are no ${STATE_LABELS[input.state]} dead letters.`,
    },
    nextPage('dead-letters groups', input, nextPageToken),
    links(
      found[0] &&
        link('Open the largest group', 'dead-letters list', { group: found[0].group, state: input.state }),
      ...STATES.map(
        (state) =>
          state !== input.state && link(`Show ${STATE_LABELS[state]}`, 'dead-letters groups', { state }),
      ),
    ),
  ],
});

async function groupFrom(records: Records, first: DeadLetter, nowMs: number) {
  const { group, consumer, source, reason, lastSeenMs: oldestMs } = first;
  const range = rangeOf('byGroup', `${first.state}/${group}/`);
  const [count, { items }] = await Promise.all([
    records.count('dead-letters', range, MOST_COUNTED),
    records.list<DeadLetter>('dead-letters', { ...range, limit: 1, isDescending: true }),
  ]);
  const newestMs = items[0]?.value.lastSeenMs ?? oldestMs;
  const isGrowing = first.state === 'open' && count > 1 && nowMs - newestMs < GROWING_MS;
  return {
    group,
    consumer,
    source,
    reason,
    error: patternOf(first.error),
    latestError: (items[0]?.value ?? first).error,
    count,
    oldestMs,
    newestMs,
    isGrowing,
  };
}

const changesOf = (state: DeadLetter['state'], what: string, input: Values) =>
  state === 'open'
    ? [
        link(`Retry ${what}`, 'dead-letters relaunch', input),
        link(`Edit ${what}`, 'dead-letters edit', input),
        link(`Discard ${what}`, 'dead-letters discard', input),
      ]
    : [
        link(`Restore ${what}`, 'dead-letters restore', { ...input, state }),
        ...(state === 'relaunched'
          ? [link(`Discard ${what}`, 'dead-letters discard', { ...input, state })]
          : []),
      ];

const list = action({
  name: 'dead-letters list',
  title: 'Dead letter list',
  summary: 'Lists dead letters, newest first. With a consumer filter, they are listed group by group.',
  role: 'viewer',
  parameters: { ...FILTER, state: STATE, ...parameter.PAGE },
  async run({ records }, input) {
    const page = { limit: input.pageSize, after: input.pageToken, isDescending: true };
    const { items, next } = await pageOf(records, input.state, input, page);
    return { deadLetters: items.map(({ value }) => summaryOf(value)), nextPageToken: next };
  },
  view({ deadLetters, nextPageToken }, input) {
    const { state, pageSize: _size, pageToken: _token, ...filter } = input;
    const isSelection = deadLetters.length > 0 && Object.values(filter).some((value) => value !== undefined);
    return [
      isSelection &&
        links(
          ...changesOf(state, 'all', filter),
          link('Export all', 'dead-letters export', { ...filter, state }),
        ),
      {
        kind: 'table',
        title: `State: ${STATE_LABELS[state]}`,
        columns: ['ID', 'Last seen', 'Consumer', 'Key', 'Attempts', 'Error'],
        rows: deadLetters.map(({ id, lastSeenMs, consumer, source, key, attempts, reason, error }) => [
          link(id, 'dead-letters show', { id }),
          new Date(lastSeenMs),
          consumer,
          // The toolkit's name for a message without a key is long, and only its end differs.
          key?.startsWith(`${source}/`) ? `…${key.slice(source.length)}` : key,
          attempts,
          `${reason}: ${error}`,
        ]),
        empty: `No ${STATE_LABELS[state]} dead letter${onThisPage(input.pageToken, nextPageToken)} matches the filter.`,
        select: {
          parameter: 'ids',
          values: deadLetters.map(({ id }) => id),
          calls: changesOf(state, 'the selected', {}),
        },
      },
      nextPage('dead-letters list', input, nextPageToken),
    ];
  },
});

const data = action({
  name: 'dead-letters data',
  title: 'Dead letter data',
  summary: 'Downloads the data of a dead letter, byte for byte.',
  role: 'reader',
  operand: 'id',
  parameters: { id: ID },
  async run({ records }, { id }) {
    const message = await originalOf(records, (await readDeadLetter(records, id)).value);
    return { name: `${id}.bin`, bytes: message.data };
  },
  view: () => [],
  download: (file) => file,
});

/** Below Cloud Run's 32 MiB response limit: https://cloud.google.com/run/quotas */
const EXPORT_BYTES = 30_000_000;

const exportAll = action({
  name: 'dead-letters export',
  title: 'Export dead letters',
  summary: 'Downloads dead letters as JSON lines, with each message in Pub/Sub’s REST format.',
  role: 'reader',
  operand: 'ids',
  parameters: {
    ...SELECTION,
    state: STATE,
    redact: parameter.flag('replace strings with pseudonyms and numbers with 0, but keep field names'),
  },
  async run({ records }, input) {
    const redact = input.redact ? redactor() : undefined;
    const lines: Buffer[] = [];
    let size = 0;
    for await (const page of select(records, [input.state], input)) {
      for (const { value } of page) {
        const stored = await messageOf(records, value);
        const {
          id: messageId,
          data: bytes,
          attributes,
          orderingKey,
          publishTime,
        } = redact?.(stored) ?? stored;
        const message = { data: bytes.toString('base64'), attributes, orderingKey, messageId, publishTime };
        // An error may quote the message.
        const summary = { ...summaryOf(value), ...(redact && { key: undefined, error: undefined }) };
        const line = Buffer.from(`${JSON.stringify({ ...summary, message })}\n`);
        size += line.length;
        if (size > EXPORT_BYTES)
          throw notPossible(`An export is limited to ${EXPORT_BYTES} bytes. Select fewer dead letters.`);
        lines.push(line);
      }
    }
    return { name: 'dead-letters.jsonl', bytes: Buffer.concat(lines) };
  },
  view: () => [],
  download: (file) => file,
});

export const DEAD_LETTER_LISTS: readonly Action[] = [groups, list, show, data, exportAll];
