/** Generates the random messages of one simulation, in a form that every consumer of the case accepts. */
import { usesQueue } from '#shared/config/index.ts';
import type { Attributes, OutgoingMessage } from '#shared/core/message.ts';
import type { Random } from '#shared/testing/engine/random.ts';
import { START_MS } from '#shared/testing/virtual-clock.ts';
import type { Case, Consumer } from './cases.ts';
import { CONSTANT_DELAY_MS, CONSTANT_KEY, WANTED_ATTRIBUTES } from './samples.ts';

export type Failure = 'throws' | 'asks for a later retry' | 'fails permanently' | 'crashes' | 'times out';

/**
 * One test message, which represents an update to a key. It may be published more than once. Times count from the start
 * of the simulation.
 */
export type Change = Readonly<{
  id: string;
  key: string;
  version: number;
  sequence: number;
  /** The time of each publish. */
  publishMs: readonly number[];
  delayMs: number;
  /** Whether it matches the filter. */
  isWanted: boolean;
  /** The value that `debounce` or `latest` does not find in it. */
  lacks: 'key' | 'version' | undefined;
  /** The results of the handler's first runs. Later runs succeed. */
  failures: readonly Failure[];
}>;

export type Traffic = Readonly<{
  changes: readonly Change[];
  hasDedupIds: boolean;
  isNumbered: boolean;
  /**
   * The names of the consumers that use a `scheduleKey`, so that a new message replaces the pending message with the
   * same key.
   */
  scheduledAt: readonly string[];
  /** The attribute or selector that carries each change's delay. */
  timing: 'delay' | 'deliverAt' | undefined;
  /** Whether the delay is an attribute. Otherwise it is only in the body. */
  isTimingAttribute: boolean;
  /** Whether the messages of recurring.ts are published too. */
  isRecurring: boolean;
  /** `copy` is the index in `publishMs`. */
  encode(change: Change, copy?: number): Omit<OutgoingMessage, 'topic'>;
}>;

const CHANGES = 6;
const GAPS_MS = [0, 0, 0, 50, 2_000, 8_000, 25_000, 60_000];
const COPY_AFTER_MS = [0, 1_000, 5_000, 30_000];
const DELAYS_MS = [0, 0, 5_000, 40_000, 150_000];
const FAILURES: readonly Failure[] = ['throws', 'asks for a later retry', 'fails permanently'];

const selects = (consumer: Consumer | undefined, ...fields: readonly string[]): boolean =>
  fields.some((field) => field in (consumer?.select ?? {}));

/** Returns the values that a message may lack, because every policy that reads them has `onMissing: continue`. */
function optionalValues(consumers: readonly Consumer[], { isNumbered }: Form): readonly Change['lacks'][] {
  const allContinue = (policies: readonly Consumer['debounce' | 'latest'][]): boolean =>
    policies.some(Boolean) && policies.every((policy) => !policy || policy.onMissing === 'continue');
  const needsOrderingKey = isNumbered || consumers.some(({ orderingKeys }) => orderingKeys);
  const mayLackKey = allContinue(consumers.flatMap(({ debounce, latest }) => [debounce, latest]));
  return [
    ...(mayLackKey && !needsOrderingKey ? ['key' as const] : []),
    ...(allContinue(consumers.map(({ latest }) => latest)) ? ['version' as const] : []),
  ];
}

/** Whether the first consumer can keep a recurring message, and no consumer needs a key, version or number in it. */
const acceptsRecurring = (consumers: readonly Consumer[]): boolean =>
  usesQueue(consumers[0] ?? {}) &&
  !consumers.some((each) => each.debounce ?? each.latest ?? selects(each, 'sequence', 'sequenceKey'));

export function drawTraffic(chosen: Case, random: Random, mayRecur: boolean): Traffic {
  const { consumers, style } = chosen;
  const form = drawForm(consumers, random);
  const isConstant = (field: string): boolean => style === 'constant' && selects(consumers[0], field);
  const hasTies =
    consumers.every(({ latest }) => !latest || latest.onTie) && consumers.some(({ latest }) => latest);
  const hasFilter = consumers.some(({ filter }) => filter);
  const optional = optionalValues(consumers, form);
  // Three failures use up a retry schedule.
  const failureCounts = consumers.some(({ retry }) => retry) ? [0, 0, 1, 2, 3, 4] : [0, 0, 0, 0, 1, 2];
  const versions = shuffled(CHANGES, random);
  const counts = new Map<string, number>();
  let atMs = 0;
  const changes = versions.map((version, index): Change => {
    const key = isConstant('sequenceKey') ? CONSTANT_KEY : random.pick(['a', 'a', 'b']);
    const sequence = (counts.get(key) ?? 0) + 1;
    counts.set(key, sequence);
    atMs += random.pick(GAPS_MS);
    // Publishes the copy of a scheduled message immediately, because its publisher must finish one publish before it
    // starts the next.
    const copyMs = atMs + (form.scheduledAt.length > 0 ? 0 : random.pick(COPY_AFTER_MS));
    return {
      id: `${key}${sequence}`,
      key,
      // In an ordered stream, versions increase with the sequence numbers. Otherwise the versions are shuffled, as if
      // several writers published them.
      version: Math.ceil((form.isNumbered ? index + 1 : version) / (hasTies ? 3 : 1)),
      sequence,
      publishMs: form.hasDedupIds && random.chance(0.25) ? [atMs, copyMs] : [atMs],
      delayMs:
        form.timing === undefined ? 0 : random.pick(isConstant('delay') ? [CONSTANT_DELAY_MS] : DELAYS_MS),
      isWanted: !hasFilter || random.chance(0.7),
      lacks: optional.length > 0 && random.chance(0.3) ? random.pick(optional) : undefined,
      failures: Array.from({ length: random.pick(failureCounts) }, () => random.pick(FAILURES)),
    };
  });
  const isLenient = consumers.every(({ select }) => select === undefined || select.onMissing === 'continue');
  const unselectable = new Set(changes.filter(() => isLenient && random.chance(0.3)));
  return {
    ...form,
    changes,
    isRecurring: mayRecur && acceptsRecurring(consumers),
    encode: (change, copy = 0) =>
      encode(chosen, form, change, { copy, isSelectable: !unselectable.has(change) }),
  };
}

type Form = Omit<Traffic, 'changes' | 'isRecurring' | 'encode'>;

const TIMING = ['delay', 'deliverAt', 'scheduleKey'];

/**
 * Whether the consumer reads sequence numbers. Delayed messages carry their numbers only in the body, so they need a
 * selector.
 */
export const seesNumbers = (consumer: Consumer): boolean =>
  selects(consumer, 'sequence') || (consumer.inOrder === true && !selects(consumer, ...TIMING));

/**
 * Randomly chooses which fields the messages carry. A field that has a selector is mandatory. A message cannot have
 * both a sequence number and a due time.
 */
function drawForm(consumers: readonly Consumer[], random: Random): Form {
  const isSelected = (...fields: readonly string[]) => consumers.some((each) => selects(each, ...fields));
  // With `onMissing: continue`, one consumer can have selectors for both a sequence number and a due time.
  const hasEither = consumers.some((each) => selects(each, 'sequence') && selects(each, ...TIMING));
  const mayNumber = hasEither || (consumers.some(({ inOrder }) => inOrder) && !isSelected(...TIMING));
  const isNumbered =
    (!hasEither && isSelected('sequence', 'sequenceKey')) || (mayNumber && random.chance(0.7));
  const selecting = (field: string) =>
    consumers.filter((each) => selects(each, field) && !(hasEither && isNumbered));
  const waiting = consumers.find(usesQueue);
  const mayDelay = !isNumbered && waiting !== undefined && waiting.debounce === undefined;
  const selected = (['delay', 'deliverAt'] as const).find((field) => selecting(field).length > 0);
  const timing = selected ?? (mayDelay ? random.pick(['delay', 'deliverAt', undefined] as const) : undefined);
  const byAttribute = mayDelay && waiting === consumers[0] && random.chance(0.3) ? [waiting] : [];
  return {
    hasDedupIds: isSelected('dedupId') || random.chance(0.8),
    isNumbered,
    scheduledAt: [...byAttribute, ...selecting('scheduleKey')].map(({ name }) => name),
    timing,
    isTimingAttribute: timing !== undefined && mayDelay && !selects(waiting, 'delay', 'deliverAt'),
  };
}

/**
 * Builds the message's data and attributes. Each value is sent as an attribute, unless the first consumer that needs it
 * reads it from the body with a selector.
 */
function encode(
  { consumers, style }: Case,
  form: Form,
  change: Change,
  { copy, isSelectable }: Readonly<{ copy: number; isSelectable: boolean }>,
) {
  const { id, key, version, sequence, delayMs, publishMs, lacks } = change;
  const deliverAt = new Date(START_MS + (publishMs[0] ?? 0) + delayMs).toISOString();
  const values: Attributes = {
    dedupId: id,
    ...(form.timing && { delay: `${delayMs}ms`, deliverAt }),
    ...(form.scheduledAt.length > 0 && { scheduleKey: key }),
    ...(form.isNumbered && { sequence: String(sequence), sequenceKey: key }),
  };
  const [first] = consumers;
  const isMissedBy = (consumer: Consumer | undefined, field: string) =>
    !isSelectable || !selects(consumer, field);
  const ordering = consumers.find(seesNumbers);
  const identifying = consumers.find((each) => each.once || each.inbox || each.inOrder || each.debounce);
  const hasSequence = form.isNumbered && isMissedBy(ordering, 'sequence');
  // An upstream consumer would reject a `sequenceKey` without `sequence`, and a `sequence` without any key.
  const hasSequenceKey =
    form.isNumbered && isMissedBy(ordering, 'sequenceKey') && (hasSequence || ordering === first);
  const isTimed = form.isTimingAttribute || !isSelectable;
  const isAttribute: Readonly<Record<string, boolean>> = {
    dedupId: form.hasDedupIds && isMissedBy(first, 'dedupId') && isMissedBy(identifying, 'dedupId'),
    delay: isTimed && form.timing === 'delay' && delayMs > 0,
    deliverAt: isTimed && form.timing === 'deliverAt' && delayMs > 0,
    scheduleKey: form.scheduledAt[0] === first?.name && isMissedBy(first, 'scheduleKey'),
    sequence: hasSequence,
    sequenceKey: hasSequenceKey,
  };
  const attributes: Attributes = Object.fromEntries(
    Object.entries(values).filter(([name]) => isAttribute[name]),
  );
  const fields = {
    key,
    version,
    tenant: key,
    ...(isSelectable && values),
    ...(lacks && { [lacks]: undefined }),
  };
  const body = { id, ...(style === 'fallback' && sequence % 2 === 0 ? { before: fields } : fields) };
  const hasOrderingKey =
    (form.isNumbered && ordering !== first && !hasSequenceKey) ||
    consumers.some((each) => each.orderingKeys ?? (each.debounce ?? each.latest)?.key === 'orderingKey');
  return {
    data: Buffer.from(JSON.stringify({ ...body, ...(acceptsChangedCopies(consumers) && { copy }) })),
    attributes: { ...attributes, ...(change.isWanted && WANTED_ATTRIBUTES) },
    ...(hasOrderingKey && lacks !== 'key' && { orderingKey: key }),
  };
}

const acksConflicts = ({ once }: Consumer): boolean => typeof once === 'object' && once.onConflict === 'ack';

/** Whether a publisher's copy may differ from its original, as a webhook's retry does. */
const acceptsChangedCopies = (consumers: readonly Consumer[]): boolean =>
  consumers.some(acksConflicts) &&
  consumers.every(
    (each) => (!each.once || acksConflicts(each)) && !each.inOrder && !each.debounce && !each.latest,
  );

/** Returns the ID of the change that `encode` wrote into this data. */
export const changeIdOf = (data: Uint8Array): string =>
  (JSON.parse(Buffer.from(data).toString()) as Pick<Change, 'id'>).id;

/** Returns the numbers from 1 to `count` in a random order. */
function shuffled(count: number, random: Random): readonly number[] {
  const numbers: number[] = [];
  for (let number = 1; number <= count; number += 1) numbers.splice(random.upTo(number), 0, number);
  return numbers;
}
