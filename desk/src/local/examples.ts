/** Example messages for the publish form: one per guarantee that the running stack uses, on that stack's own topics. */
import { randomUUID } from 'node:crypto';
import type { DescribedFunction } from 'pubsub-guarantees/desk';
import { idOf } from '../format.ts';

export type Example = Readonly<{
  /** The value of `?example=`. */
  key: string;
  name: string;
  outcome: string;
  fields: Readonly<{ topic: string; data: string; attributes: string; copies: string }>;
}>;

const GUARANTEE_STAGES = ['claims', 'streams', 'delays'] as const;

type ExampleTemplate = Pick<Example, 'key' | 'name' | 'outcome'> &
  Readonly<{
    stage: (typeof GUARANTEE_STAGES)[number];
    data: object;
    attributes: Readonly<Record<string, string>>;
    copies?: number;
  }>;

const EXAMPLE_TEMPLATES: readonly ExampleTemplate[] = [
  {
    key: 'once',
    name: 'Duplicate',
    outcome: 'Two copies go in, one is delivered.',
    stage: 'claims',
    data: { order: 1 },
    attributes: { dedupId: 'order-1' },
    copies: 2,
  },
  {
    key: 'second',
    name: 'Out of order',
    outcome: 'Message 2 waits until message 1 arrives.',
    stage: 'streams',
    data: { step: 'second' },
    attributes: { sequenceKey: 'customer-7', sequence: '2' },
  },
  {
    key: 'first',
    name: 'Fill the gap',
    outcome: 'Message 1 releases the held message 2.',
    stage: 'streams',
    data: { step: 'first' },
    attributes: { sequenceKey: 'customer-7', sequence: '1' },
  },
  {
    key: 'later',
    name: 'Delayed',
    outcome: 'Due in 45 days. Move the clock to deliver it.',
    stage: 'delays',
    data: { note: 'remind me' },
    attributes: { delay: '3888000' },
  },
  {
    key: 'schedule',
    name: 'Scheduled',
    outcome: 'A message with the same key replaces it.',
    stage: 'delays',
    data: { note: 'the call' },
    attributes: { delay: '3600', scheduleKey: 'call-7' },
  },
];

const countStages = (consumer: DescribedFunction): number =>
  GUARANTEE_STAGES.filter((stage) => consumer[stage]).length;

export function examplesFor(consumers: readonly DescribedFunction[]): readonly Example[] {
  // The consumer with the fewest stages shows a guarantee most clearly.
  const sortedConsumers = consumers
    .filter(({ kind }) => kind !== 'saga')
    .toSorted((a, b) => countStages(a) - countStages(b));
  return EXAMPLE_TEMPLATES.flatMap(({ stage, data, attributes, copies = 1, ...labels }) => {
    const topic = sortedConsumers.find((consumer) => consumer[stage])?.sourceTopic;
    if (topic === undefined) return [];
    // Other stages on the topic may reject a message that lacks their attributes.
    const topicConsumers = consumers.filter(({ sourceTopic }) => sourceTopic === topic);
    const uniqueId = `example-${randomUUID().slice(0, 8)}`;
    const attributeLines = Object.entries({
      ...(topicConsumers.some(({ claims }) => claims) && { dedupId: uniqueId }),
      ...(topicConsumers.some(({ streams }) => streams) && { sequenceKey: uniqueId, sequence: '1' }),
      ...attributes,
    }).map(([name, value]) => `${name}=${value}`);
    const fields = { topic: idOf(topic), data: JSON.stringify(data), attributes: attributeLines.join('\n') };
    return { ...labels, fields: { ...fields, copies: String(copies) } };
  });
}
