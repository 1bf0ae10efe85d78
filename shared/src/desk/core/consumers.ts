/** Selects the consumer for a list or a plan from the consumers that keep streams or schedules. */
import type { DescribedFunction } from './description.ts';
import { type Desk, functionOf, notFound } from './desk.ts';
import * as parameter from './parameters.ts';
import { type Block, link, type Values } from './view.ts';

export const CONSUMER = parameter.text(
  'the name of the function or subscriber; optional if there is only one',
);

type Named = Readonly<{ consumer: string | undefined }>;

/** `missing` completes the sentence "There is no …" for a deployment without such a consumer. */
export function consumersWith(has: (described: DescribedFunction) => boolean, missing: string) {
  const among = ({ description }: Desk) => description.functions.filter(has);
  const select = (desk: Desk, consumer: string | undefined): DescribedFunction => {
    if (among(desk).length === 0) throw notFound(missing);
    return functionOf(among(desk), consumer);
  };
  return {
    /** For a change or a single key, which must not go to a function by default. */
    named: (desk: Desk, { consumer }: Named) => select(desk, consumer),
    all: among,
    /** For a list, which begins with the first function and offers the others. */
    listed(desk: Desk, { consumer }: Named) {
      const described = select(desk, consumer ?? among(desk)[0]?.consumer);
      const otherConsumers = among(desk).flatMap((one) => (one === described ? [] : one.consumer));
      return { described, whose: { consumer: described.consumer, otherConsumers } };
    },
  };
}

/** One link per consumer, with the current one marked. Undefined if there is nothing to choose. */
export function consumerChoice(
  action: string,
  current: string | undefined,
  others: readonly string[],
  filter: Values = {},
): Block | undefined {
  if (current === undefined || others.length === 0) return undefined;
  const links = [current, ...others]
    .toSorted()
    .map((consumer) => link(consumer, action, { ...filter, consumer }));
  return { kind: 'links', label: 'Consumer', links, current };
}
