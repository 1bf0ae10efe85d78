/** The consumers whose retries Desk must predict, and the random history of one dead letter. */
import fc from 'fast-check';

/** The attributes that a consumer's messages may have, besides `dedupId`. */
type Feature = 'numbers' | 'schedules' | 'plain' | 'ties' | 'ages';

export type Consumer = Readonly<{
  name: string;
  /** The entry in the config file. A subscriber has no `kind`. */
  entry: Readonly<{ kind?: string; env?: object }>;
  features: readonly Feature[];
  /** A proxy is a subscriber whose start Desk knows. */
  proxyStart?: number;
  /** The predictions that the random histories must reach, by their class or a word of their note. */
  reaches: readonly string[];
}>;

const latest = { key: 'body:/key', version: 'body:/version' };
const debounce = { key: 'body:/key', wait: '10s', maxWait: '30s' };
const expire = { after: '5m' };
const fifo = (env: object = {}) => ({ kind: 'fifo', env });
const pipeline = { kind: 'pipeline', env: { ORDER_ON_POISON: 'skip' } };
const onConflict = (value: string) => ({ env: { DEDUP_ON_CONFLICT: value } });

const row = (name: string, entry: object, features: readonly Feature[], reaches: string): Consumer => ({
  name,
  entry,
  features,
  reaches: reaches.split(' '),
});

export const CONSUMERS: readonly Consumer[] = [
  row('dedup', { kind: 'dedup' }, ['plain'], 'runs duplicate dedup-conflict'),
  row(
    'dedup that acknowledges conflicts',
    { kind: 'dedup', ...onConflict('ack') },
    ['plain'],
    'runs duplicate',
  ),
  row(
    'dedup that runs conflicts',
    { kind: 'dedup', ...onConflict('process') },
    ['plain'],
    'runs duplicate unknown',
  ),
  row('dedup with latest', { kind: 'dedup', latest }, ['plain'], 'runs duplicate replaced fails-again'),
  row('dedup with expire', { kind: 'dedup', expire }, ['plain', 'ages'], 'runs duplicate'),
  row(
    'dedup with a selected ID',
    { kind: 'dedup', select: { dedupId: 'body:/key' } },
    ['plain'],
    'runs duplicate dedup-conflict fails-again',
  ),
  row('delay', { kind: 'delay' }, ['plain', 'schedules'], 'unknown runs duplicate replaced'),
  row(
    'delay with debounce',
    { kind: 'delay', debounce },
    ['plain'],
    'unknown duplicate replaced fails-again',
  ),
  row('fifo', fifo(), ['numbers'], 'runs duplicate late fails-again'),
  row('fifo that starts at 0', fifo({ ORDER_START: 0 }), ['numbers'], 'runs duplicate late'),
  row('fifo that starts at 2', fifo({ ORDER_START: 2 }), ['numbers'], 'runs duplicate late ORDER_START'),
  row(
    'fifo that acknowledges old numbers',
    fifo({ ORDER_ON_UNKNOWN_STALE: 'ack' }),
    ['numbers'],
    'runs duplicate late ORDER_ON_UNKNOWN_STALE',
  ),
  row('fifo with expire', { ...fifo(), expire }, ['numbers', 'ages'], 'runs duplicate late expired'),
  row('pipeline', pipeline, ['plain', 'numbers', 'schedules'], 'runs duplicate dedup-conflict late replaced'),
  row('saga', { kind: 'saga' }, ['plain'], 'runs duplicate dedup-conflict'),
  row(
    'saga that acknowledges conflicts',
    { kind: 'saga', ...onConflict('ack') },
    ['plain'],
    'runs duplicate',
  ),
  row('subscriber', {}, ['plain'], 'unknown'),
  row('subscriber with once', { once: true }, ['plain'], 'runs duplicate dedup-conflict'),
  row('subscriber that acknowledges conflicts', { once: { onConflict: 'ack' } }, ['plain'], 'runs duplicate'),
  row('subscriber with inbox', { inbox: true }, ['plain'], 'runs duplicate dedup-conflict'),
  row('subscriber with inOrder', { inOrder: true }, ['numbers'], 'runs duplicate late'),
  row('subscriber with later', { later: true }, ['schedules'], 'runs duplicate replaced'),
  row('subscriber with latest', { latest }, ['plain'], 'unknown duplicate replaced fails-again'),
  row(
    'subscriber with lastPublished',
    { latest: { ...latest, onTie: 'lastPublished' } },
    ['plain', 'ties'],
    'unknown duplicate replaced tied',
  ),
  row(
    'subscriber with a short memory of versions',
    { latest: { ...latest, retention: '2m' } },
    ['plain'],
    'unknown replaced beyond-records',
  ),
  row(
    'subscriber with optional versions',
    { latest: { ...latest, onMissing: 'continue' } },
    ['plain'],
    'unknown replaced',
  ),
  row('subscriber with debounce', { debounce }, ['plain'], 'unknown duplicate replaced fails-again'),
  row('subscriber with debounce and latest', { debounce, latest }, ['plain'], 'unknown duplicate replaced'),
  {
    ...row('proxy that starts at 2', { inOrder: true }, ['numbers'], 'runs duplicate late ORDER_START'),
    proxyStart: 2,
  },
];

const rarely = <Value>(usual: fc.Arbitrary<Value>, ...rare: Value[]): fc.Arbitrary<Value> =>
  fc.oneof({ arbitrary: usual, weight: 7 }, fc.constantFrom(...rare));

/** The values come from small sets, so that messages often collide. */
function messagesOf({ features }: Consumer) {
  const has = (feature: Feature): boolean => features.includes(feature);
  return fc.record({
    form: fc.constantFrom(...(['plain', 'numbers', 'schedules'] as const).filter(has)),
    id: fc.constantFrom('a', 'b'),
    text: fc.constantFrom('x', 'y'),
    key: rarely<string | undefined>(fc.constant('k'), undefined),
    version: fc.constantFrom(1, 2),
    number: rarely(fc.constantFrom(1, 2, 3), 0, 500_000),
    epoch: rarely(fc.constant('first'), 'second'),
    isCancel: rarely(fc.constant(false), true),
    isOld: has('ages') ? fc.boolean() : fc.constant(false),
    pauseMs: has('ties') ? fc.constantFrom(0, 0, 1_000) : fc.constantFrom(1_000, 15_000),
  });
}

/** The dead letter's message is published between `before` and `after`. */
export const historiesOf = (consumer: Consumer) =>
  fc.record({
    before: fc.array(messagesOf(consumer), { maxLength: 2 }),
    message: messagesOf(consumer),
    /** Otherwise Pub/Sub dead-letters the message before the consumer has received it. */
    isDelivered: fc.boolean(),
    after: fc.array(messagesOf(consumer), { maxLength: 2 }),
    /** Whether so many numbers follow that the stream forgets the hashes of the first. */
    movesOn: consumer.features.includes('numbers')
      ? fc.constantFrom(false, false, false, true)
      : fc.constant(false),
    waitMs: fc.constantFrom(45_000, 180_000),
  });

export type History = ReturnType<typeof historiesOf> extends fc.Arbitrary<infer Value> ? Value : never;
export type Drawn = History['message'];
