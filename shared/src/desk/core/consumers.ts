/** Selects the consumer for a list or a plan from the consumers that keep streams or schedules. */
import type { DescribedFunction } from './description.ts';
import { type Desk, selectConsumer, notFound } from './desk.ts';
import * as parameter from '../../core/parameters.ts';
import { type Block, link, type Values } from './view.ts';

export const CONSUMER_PARAMETER = parameter.text(
  'the name of the function or subscriber; optional if there is only one',
);

type ConsumerInput = Readonly<{ consumer: string | undefined }>;

/** `missingText` completes the sentence "There is no …" for a deployment without such a consumer. */
export function createConsumerSelector(
  predicate: (consumerConfig: DescribedFunction) => boolean,
  missingText: string,
) {
  const matchingConsumers = ({ description }: Desk) => description.functions.filter(predicate);
  const selectMatchingConsumer = (desk: Desk, consumer: string | undefined): DescribedFunction => {
    if (matchingConsumers(desk).length === 0) throw notFound(missingText);
    return selectConsumer(matchingConsumers(desk), consumer);
  };
  return {
    /** For a change or a single key, which must not go to a function by default. */
    named: (desk: Desk, { consumer }: ConsumerInput) => selectMatchingConsumer(desk, consumer),
    all: matchingConsumers,
    /** For a list, which begins with the first function and offers the others. */
    listed(desk: Desk, { consumer }: ConsumerInput) {
      const consumerConfig = selectMatchingConsumer(desk, consumer ?? matchingConsumers(desk)[0]?.consumer);
      const otherConsumers = matchingConsumers(desk).flatMap((other) =>
        other === consumerConfig ? [] : other.consumer,
      );
      return { described: consumerConfig, whose: { consumer: consumerConfig.consumer, otherConsumers } };
    },
  };
}

/** One link per consumer, with the current one marked. Undefined if there is nothing to choose. */
export function consumerLinks(
  action: string,
  currentConsumer: string | undefined,
  otherNames: readonly string[],
  filter: Values = {},
): Block | undefined {
  if (currentConsumer === undefined || otherNames.length === 0) return undefined;
  const links = [currentConsumer, ...otherNames]
    .toSorted()
    .map((consumer) => link(consumer, action, { ...filter, consumer }));
  return { kind: 'links', label: 'Consumer', links, current: currentConsumer };
}
