/**
 * Finds consumers that would dead-letter the delayed or numbered messages that the file evidently expects. A function and a
 * subscriber are both readers of their topic, and follow the same rules. Whether a delayed message should wait or pass is
 * the user's decision, so any explicit setting is accepted. So is any filter, which may exclude those messages.
 */
import {
  DELAYING_KINDS,
  ORDERING_KINDS,
  type Selector,
  usesQueue,
} from '../../../shared/src/config/index.ts';
import type { Config, ConfigPath, ConfigProblem, FunctionConfig, SubscriberConfig } from './config.ts';

type Reader = Readonly<
  { name: string; keys: ConfigPath; topic: string } & (
    | { kind: FunctionConfig['kind']; settings: FunctionConfig }
    | { kind: 'subscriber'; settings: SubscriberConfig }
  )
>;

export function findRefusedMessages(config: Config): ConfigProblem[] {
  const readers = readersOf(config);
  return readers.flatMap((reader) => {
    const text =
      describeUndecidedDelay(reader, readers) ??
      describeDebouncedDelay(reader, readers) ??
      describeBlockedDelay(reader, readers) ??
      describeUnnumberedDelay(reader, readers) ??
      describeDelayedNumber(reader, readers);
    return text === undefined
      ? []
      : [{ keys: reader.keys, text: `${reader.name} would dead-letter ${text}` }];
  });
}

const readersOf = ({ subscribers, functions }: Config): Reader[] => [
  ...Object.entries(subscribers).map(([name, settings]): Reader => {
    return { name, keys: ['subscribers', name], topic: settings.topic, kind: 'subscriber', settings };
  }),
  ...Object.entries(functions).map(([name, settings]): Reader => {
    return { name, keys: ['functions', name], topic: settings.from, kind: settings.kind, settings };
  }),
];

/** With `debounce` or a selector, the due time does not come from the attributes. A saga's timers are delayed messages. */
function appliesDelays({ kind, settings }: Reader): boolean {
  const { debounce, select } = settings;
  if ((debounce ?? select?.delay ?? select?.deliverAt) !== undefined) return false;
  return kind === 'subscriber' ? settings.later === true : DELAYING_KINDS.includes(kind);
}

/** Whether the reader has no delayed delivery, and no setting that says what a delayed message should do. */
const isUndecided = ({ kind, settings }: Reader): boolean =>
  kind === 'subscriber'
    ? settings.later === undefined && !usesQueue(settings)
    : !DELAYING_KINDS.includes(kind) && settings.env['STRICT_ATTRIBUTES'] === undefined;

const targetOf = ({ kind, settings }: Reader): string | undefined =>
  kind === 'subscriber' || settings.kind === 'saga' ? undefined : settings.to;

/** Whether the function forwards each delayed message at once, with its attributes. */
const forwardsDelays = ({ kind, settings }: Reader): boolean =>
  (kind === 'dedup' || kind === 'fifo') &&
  settings.env['STRICT_ATTRIBUTES'] === 'off' &&
  settings.filter === undefined;

/** Returns a reader that applies delays, on `firstTopic` or a topic that `nextTopics` leads to. The file may have a loop. */
function findDelayingReader(
  readers: readonly Reader[],
  firstTopic: string,
  nextTopics: (topic: string) => readonly (string | undefined)[],
): Reader | undefined {
  // A Set's iterator also visits the entries that the loop adds.
  const topics = new Set([firstTopic]);
  for (const topic of topics) {
    const reader = readers.find((each) => each.topic === topic && appliesDelays(each));
    if (reader !== undefined) return reader;
    for (const next of nextTopics(topic)) if (next !== undefined) topics.add(next);
  }
  return undefined;
}

const FUNCTION_REMEDY =
  'Add env: { STRICT_ATTRIBUTES: "off" } to forward it at once, or the value harmful if no message has a delay';

/** A reader with streams cannot have a filter. */
const describeExclusion = ({ kind, settings }: Reader, ...attributes: readonly string[]): string =>
  (kind === 'subscriber' ? settings.inOrder : ORDERING_KINDS.includes(kind))
    ? 'give it its own topic'
    : `skip them with filter: '${attributes.map((name) => `NOT attributes:${name}`).join(' AND ')}'`;

function describeUndecidedDelay(reader: Reader, readers: readonly Reader[]): string | undefined {
  const { kind, topic, settings } = reader;
  if (!isUndecided(reader) || settings.filter !== undefined) return undefined;
  // A subscriber may have `later` only for its retries, which is too little reason to reject a function beside it.
  const candidates = readers.filter((each) => kind === 'subscriber' || each.kind !== 'subscriber');
  const delaying = findDelayingReader(candidates, topic, (target) =>
    readers.filter((each) => forwardsDelays(each) && targetOf(each) === target).map((each) => each.topic),
  );
  if (delaying === undefined) return undefined;
  const remedy =
    kind === 'subscriber'
      ? `Add later: false to run it at once${settings.orderingKeys ? '' : ', or later: true to wait too'}`
      : FUNCTION_REMEDY;
  const scheduleRemedy = `Messages with a scheduleKey cannot pass at once, so if there are any, ${describeExclusion(reader, 'scheduleKey')}`;
  return `each message of ${delaying.topic} that ${delaying.name} delays. ${remedy}. ${scheduleRemedy}`;
}

/** No setting lets a delayed message pass `debounce`, so only a `delay` function, which has no other purpose, counts. */
function describeDebouncedDelay(reader: Reader, readers: readonly Reader[]): string | undefined {
  const { topic, settings } = reader;
  if (settings.debounce === undefined || settings.filter !== undefined) return undefined;
  const delaying = readers.find(
    (each) => each.topic === topic && each.kind === 'delay' && appliesDelays(each),
  );
  const exclusion = describeExclusion(reader, 'delay', 'deliverAt', 'scheduleKey');
  return (
    delaying &&
    `each message of ${topic} that ${delaying.name} delays, because debounce sets its own due time. Read ${targetOf(delaying)} instead, or ${exclusion}`
  );
}

function describeBlockedDelay(reader: Reader, readers: readonly Reader[]): string | undefined {
  const target = targetOf(reader);
  if (reader.kind !== 'dedup' || target === undefined || !isUndecided(reader)) return undefined;
  const delaying = findDelayingReader(readers, target, (topic) =>
    readers.filter((each) => each.kind === 'dedup' && each.topic === topic).map(targetOf),
  );
  // A saga publishes its timers itself.
  if (delaying === undefined || delaying.kind === 'saga') return undefined;
  return `each delayed message before it reaches ${delaying.name}. ${FUNCTION_REMEDY}`;
}

/** A numbered message cannot be delayed, so a delayed message has no number unless a selector finds one. */
function describeUnnumberedDelay(reader: Reader, readers: readonly Reader[]): string | undefined {
  const { select } = reader.settings;
  const hasSelector = select?.sequence !== undefined || select?.onMissing === 'continue';
  if (reader.kind !== 'fifo' || !isUndecided(reader) || hasSelector) return undefined;
  const upstream = readers.find(
    (each) => each.kind === 'delay' && targetOf(each) === reader.topic && appliesDelays(each),
  );
  return (
    upstream &&
    `each message that ${upstream.name} delays, because it has no sequence number. ${FUNCTION_REMEDY}`
  );
}

/** A `pipeline` does not count, because it also serves topics without numbers. */
const needsNumbers = ({ kind, settings }: Reader): boolean =>
  (kind === 'subscriber' ? settings.inOrder === true : kind === 'fifo') &&
  (settings.select?.sequence ?? settings.select?.sequenceKey) === undefined;

const isConstant = (source: string): boolean => source.startsWith('value:');

function isNeverMissing(selector: Selector<never>): boolean {
  if (typeof selector === 'string') return isConstant(selector);
  return 'firstOf' in selector ? selector.firstOf.some(isConstant) : selector.every(isConstant);
}

/** Whether a selector gives every message a due time or a `scheduleKey`. */
const delaysEveryMessage = ({ settings: { select } }: Reader): boolean =>
  [select?.delay, select?.deliverAt, select?.scheduleKey].some(
    (selector) => selector !== undefined && (select?.onMissing !== 'continue' || isNeverMissing(selector)),
  );

function describeDelayedNumber(reader: Reader, readers: readonly Reader[]): string | undefined {
  const { topic, settings } = reader;
  if (!delaysEveryMessage(reader) || settings.filter !== undefined) return undefined;
  const ordering = readers.find((each) => each !== reader && each.topic === topic && needsNumbers(each));
  if (ordering === undefined) return undefined;
  return `each numbered message of ${topic} that ${ordering.name} orders, because a message in a stream cannot be delayed. To delay them too, publish the key and the number in attributes of your own, and read them with select.sequenceKey and select.sequence in ${ordering.name}. Otherwise ${describeExclusion(reader, 'sequence')}`;
}
