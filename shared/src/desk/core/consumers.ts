/** Selects the consumer for a list or a plan from the consumers that keep streams or schedules. */
import type { DescribedFunction } from './description.ts';
import { type Desk, functionOf } from './desk.ts';
import * as parameter from './parameters.ts';
import { link, links, type Values } from './view.ts';

export const CONSUMER = parameter.text(
  'the function or subscriber, if the deployment has several of this kind',
);

type Named = Readonly<{ consumer: string | undefined }>;

export function consumersWith(has: (described: DescribedFunction) => boolean) {
  const among = ({ description }: Desk) => description.functions.filter(has);
  return {
    /** For a change or a single key, which must not go to a function by default. */
    named: (desk: Desk, { consumer }: Named) => functionOf(among(desk), consumer),
    all: among,
    /** For a list, which begins with the first function and offers the others. */
    listed(desk: Desk, { consumer }: Named) {
      const described = functionOf(among(desk), consumer ?? among(desk)[0]?.consumer);
      const otherConsumers = among(desk).flatMap((one) => (one === described ? [] : one.consumer));
      return { described, whose: { consumer: described.consumer, otherConsumers } };
    },
  };
}

export const otherConsumerLinks = (action: string, consumers: readonly string[], filter: Values = {}) =>
  links(...consumers.map((consumer) => link(`Show ${consumer}`, action, { ...filter, consumer })));
