/**
 * Finds consumers that would dead-letter the delayed messages that the file evidently expects. Whether such a message
 * should wait or pass is the user's decision, so any explicit setting is accepted.
 */
import { usesQueue } from '../model/index.js';
import type { Config, ConfigProblem, FunctionConfig, SubscriberConfig } from './config.ts';

export const findUndecidedDelays = (config: Config): ConfigProblem[] => [
  ...findUndecidedSubscribers(config),
  ...findBlockedDelays(config),
  ...findUnnumberedDelays(config),
];

/** With `debounce` or a selector, the due time does not come from the attributes. */
const readsDelayAttributes = ({ debounce, select }: FunctionConfig | SubscriberConfig): boolean =>
  (debounce ?? select?.delay ?? select?.deliverAt) === undefined;

/** Returns a function or subscriber that applies the delays of a topic's messages. */
function findDelayingReader({ functions, subscribers }: Config, topic: string): string | undefined {
  const readers = [
    ...Object.entries(subscribers).filter(([, each]) => each.topic === topic && each.later),
    ...Object.entries(functions).filter(
      ([, { from, kind }]) => from === topic && (kind === 'delay' || kind === 'pipeline'),
    ),
  ];
  return readers.find(([, each]) => readsDelayAttributes(each))?.[0];
}

function* findUndecidedSubscribers(config: Config): Generator<ConfigProblem> {
  for (const [name, subscriber] of Object.entries(config.subscribers)) {
    const { topic, later, filter, orderingKeys } = subscriber;
    // A filter may exclude the delayed messages.
    if (later !== undefined || usesQueue(subscriber) || filter !== undefined) continue;
    const reader = findDelayingReader(config, topic);
    if (reader === undefined) continue;
    const alternative = orderingKeys ? '' : ', or later: true to wait too';
    yield {
      keys: ['subscribers', name],
      text: `${name} would dead-letter the messages of ${topic} that ${reader} delays. Add later: false to run them at once${alternative}`,
    };
  }
}

const isUndecided = ({ env }: FunctionConfig): boolean => env['STRICT_ATTRIBUTES'] === undefined;

/** Follows `dedup` functions, which are the only ones that can forward a delay. The file may have a loop. */
function findDelayingReaderBehind(config: Config, firstTopic: string): string | undefined {
  // A Set's iterator also visits the entries that the loop adds.
  const topics = new Set([firstTopic]);
  for (const topic of topics) {
    const reader = findDelayingReader(config, topic);
    if (reader !== undefined) return reader;
    for (const each of Object.values(config.functions))
      if (each.kind === 'dedup' && each.from === topic) topics.add(each.to);
  }
  return undefined;
}

function* findBlockedDelays(config: Config): Generator<ConfigProblem> {
  for (const [name, each] of Object.entries(config.functions)) {
    if (each.kind !== 'dedup' || !isUndecided(each)) continue;
    const reader = findDelayingReaderBehind(config, each.to);
    if (reader === undefined) continue;
    yield {
      keys: ['functions', name],
      text: `${name} would dead-letter each delayed message before it reaches ${reader}. Add env: { STRICT_ATTRIBUTES: "off" } to forward it, or the value harmful if no message has a delay`,
    };
  }
}

/** A numbered message cannot be delayed, so a delayed message has no number unless a selector finds one. */
function* findUnnumberedDelays({ functions }: Config): Generator<ConfigProblem> {
  const entries = Object.entries(functions);
  for (const [name, each] of entries) {
    const { kind, from, select } = each;
    const hasSelector = select?.sequence !== undefined || select?.onMissing === 'continue';
    if (kind !== 'fifo' || !isUndecided(each) || hasSelector) continue;
    const [upstream] =
      entries.find(
        ([, other]) => other.kind === 'delay' && other.to === from && readsDelayAttributes(other),
      ) ?? [];
    if (upstream === undefined) continue;
    yield {
      keys: ['functions', name],
      text: `${name} would dead-letter each message that ${upstream} delays, because it has no sequence number. Add env: { STRICT_ATTRIBUTES: "off" } to forward it at once, or the value harmful if no message has a delay`,
    };
  }
}
