/** The overview's topology: one row for each function or subscriber, with its topics and its counts. */
import { idOf } from '../core/deployment.ts';
import type { DescribedFunction, Description } from '../core/description.ts';
import { serviceOf } from '../core/services.ts';
import { type Cell, type Link, link, type Table, type Values, type View } from '../core/view.ts';
import { MAX_UNFOLDED } from '../core/many-consumers.ts';
import { type Count, type Counts, countText } from './overview-counts.ts';

export function routeOf(description: Description, consumerConfig: DescribedFunction) {
  const { consumer, kind, sourceTopic, targetTopic, delays, retry, throttle } = consumerConfig;
  // A topic of another project keeps its full name, because its ID may also exist in this project.
  const shortenTopic = (topic: string): string =>
    topic.replace(`projects/${description.project}/topics/`, '');
  const { name: service, proxy } = serviceOf(description, consumer) ?? {};
  return {
    kind,
    from: shortenTopic(sourceTopic),
    to: targetTopic && shortenTopic(targetTopic),
    queues: delays?.queues.map(idOf),
    service,
    ...(proxy && { proxy }),
    retry,
    throttle,
  };
}

type Consumer = Counts &
  ReturnType<typeof routeOf> &
  Readonly<Record<'droppedDuplicates' | 'droppedStale', Count>>;

/** A large deployment shows only the consumers that have dead letters or a problem of their own, and folds the others. */
export function topologyBlocks(consumers: readonly Consumer[], problems: readonly Link[]): View {
  if (consumers.length <= MAX_UNFOLDED) return [topologyBlock('Message flow', consumers, consumers)];
  const names = new Set(problems.map(({ input }) => input['consumer']));
  const { open, folded } = Object.groupBy(consumers, ({ consumer, deadLetters }) =>
    names.has(consumer) || (deadLetters !== 0 && deadLetters !== 'unknown') ? 'open' : 'folded',
  );
  return [
    open && topologyBlock('Flows with problems', open, consumers),
    folded && { ...topologyBlock(open ? 'Other flows' : 'Message flow', folded, consumers), isFolded: true },
  ];
}

const topologyBlock = (
  title: string,
  consumers: readonly Consumer[],
  allConsumers: readonly Consumer[],
): Table => ({
  kind: 'table',
  layout: 'topology',
  title,
  columns: [
    'From',
    'Consumer',
    'Kind',
    'To',
    'Delay',
    'Delayed',
    'Dead letters',
    'Backlog',
    'Held',
    'Blocked',
    'Settings',
    'Dropped',
  ],
  rows: consumers.map((consumer) => rowOf(consumer, allConsumers)),
  empty: 'There are no functions or subscribers. Add them to pubsub-guarantees.yaml.',
});

function rowOf(
  { consumer, kind, from, to, queues, service, proxy, retry, throttle, ...counts }: Consumer,
  allConsumers: readonly Consumer[],
): readonly Cell[] {
  const countCell = (
    count: Count,
    [singular, plural]: readonly [string, string?],
    action: string,
    { tone, ...input }: Values & Readonly<{ tone?: 'warning' | 'error' }> = {},
  ): Cell => {
    const text = countText(count, singular, plural);
    return text && { ...link(text, action, { consumer, ...input }), ...(tone && { tone }) };
  };
  const taskCountText = countText(counts.queuedTasks, 'task', 'tasks');
  // The task count of a shared queue includes the tasks of other consumers.
  const isQueueShared =
    allConsumers.filter((other) => other.queues?.some((queue) => queues?.includes(queue))).length > 1;
  const subscriberText = service === undefined ? 'your subscriber' : `subscriber in service ${service}`;
  const dropped = [
    countText(counts.droppedDuplicates, 'duplicate', 'duplicates'),
    countText(counts.droppedStale, 'repeated or outdated message', 'repeated or outdated messages'),
  ];
  const droppedText = dropped.filter(Boolean).join(' and ');
  const settings = [
    proxy && `calls ${proxy.origin ?? 'its endpoint'}`,
    retry && `retry after ${retry.after.join(', ')}`,
    throttle &&
      `throttle ${throttle.limit} per ${throttle.per}${throttle.key === undefined ? '' : ' for each key'}`,
  ];
  return [
    from,
    link(consumer, 'traffic', { consumer }),
    kind === 'subscriber' ? subscriberText : `${kind === consumer ? '' : `${kind} `}function`,
    to,
    queues &&
      `${isQueueShared ? 'shared ' : ''}delay queue${queues.length === 1 ? '' : 's'}${taskCountText === undefined ? '' : ` (${taskCountText})`} → republisher`,
    countCell(counts.pendingSchedules, ['scheduled'], 'schedules list'),
    countCell(counts.deadLetters, ['dead letter', 'dead letters'], 'dead-letters list', { tone: 'error' }),
    countCell(counts.backlog, ['in backlog'], 'traffic'),
    countCell(counts.waitingStreams, ['stream held', 'streams held'], 'streams list', {
      state: 'waiting',
      tone: 'warning',
    }),
    countCell(counts.blockedStreams, ['stream blocked', 'streams blocked'], 'streams list', {
      state: 'blocked',
      tone: 'error',
    }),
    settings.filter(Boolean).join('; ') || undefined,
    droppedText === '' ? undefined : link(`${droppedText} dropped in the last hour`, 'traffic', { consumer }),
  ];
}
