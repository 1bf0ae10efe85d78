/** Describes a backlog, draws random backlogs, and calculates the time that a perfect scheduler would need. */
import { type Random, randomFrom } from '#shared/testing/engine/random.ts';

/** The subscriber's entry in the config file, for each guarantee. */
export const GUARANTEES = {
  plain: {},
  once: { once: true },
  inbox: { inbox: true },
  later: { once: true, later: true },
  latest: { latest: { key: 'attribute:id', version: 'attribute:version' } },
  debounce: { debounce: { key: 'attribute:id', wait: '1s', maxWait: '10s' } },
  throttle: { once: true, later: true, throttle: { limit: 100, per: '1s' } },
  inOrder: { inOrder: true },
  'inOrder and once': { inOrder: true, once: true, later: true },
  'inOrder and inbox': { inOrder: true, inbox: true },
} as const;

type Guarantee = keyof typeof GUARANTEES;

/** A message. Messages with the same `key` form a stream. */
export type Work = Readonly<{ id: string; ms: number; key?: string; sequence?: number }>;

export type Backlog = Readonly<{
  guarantee: Guarantee;
  isPushed: boolean;
  instances: number;
  concurrency: number;
  timeoutMs: number;
  /** In publishing order. The broker shuffles messages that are less than 200 ms apart. */
  messages: readonly Work[];
  /** The size of each message (default: a few bytes). */
  megabytes?: number;
  publishIntervalMs?: number;
  seed?: number;
}>;

/** Returns `length` messages for each of `keys` streams, with the streams interleaved. */
export const streamsOf = (keys: number, length: number, ms: () => number): Work[] =>
  Array.from({ length: keys * length }, (_, index) => {
    const [key, sequence] = [`k${index % keys}`, Math.floor(index / keys) + 1];
    return { id: `${key}/${sequence}`, key, sequence, ms: ms() };
  });

export const unnumbered = (count: number, ms: () => number): Work[] =>
  Array.from({ length: count }, (_, index) => ({ id: `m${index}`, ms: ms() }));

const ALL = Object.keys(GUARANTEES) as Guarantee[];
const ORDERED = ALL.filter((name) => 'inOrder' in GUARANTEES[name]);

/**
 * A push that gets no slot within four minutes, or less under a long timeout, uses one of its 20 attempts. The manual
 * states this limit, so a pushed backlog stays within the work of ten such waits.
 */
const maxPushesPerSlot = (timeoutMs: number, handlerMs: number): number =>
  10 * Math.ceil(Math.min(240_000, 580_000 - timeoutMs) / handlerMs);

export function drawBacklog(seed: number): Backlog {
  const random = randomFrom(seed);
  const guarantee = random.pick(random.chance(0.5) ? ALL : ORDERED);
  const isPushed = random.chance(0.5);
  const timeoutMs = random.pick([6, 10, 40, 60, 60, 60, 300, 570]) * 1_000;
  const concurrency = random.pick([1, 2, 4, 100]);
  const maxMs = Math.max(1_000, random.pick([0, 0.05, 0.2, 0.6, 1]) * timeoutMs - 200);
  const minMs = random.pick([1_000, maxMs]);
  const messages = drawMessages(random, guarantee, () => minMs + random.upTo(maxMs - minMs));
  return {
    seed,
    guarantee,
    isPushed,
    timeoutMs,
    concurrency,
    instances: random.pick([1, 1, 3]),
    publishIntervalMs: random.pick([0, 2, 20]),
    messages: isPushed ? messages.slice(0, concurrency * maxPushesPerSlot(timeoutMs, maxMs)) : messages,
  };
}

/** Draws a pushed backlog whose messages together exceed an instance's byte limit several times. */
export function drawLargeBacklog(seed: number): Backlog {
  const random = randomFrom(seed);
  const guarantee = random.pick(random.chance(0.3) ? ALL : ORDERED);
  const ms = (): number => 15_000 + random.upTo(30_000);
  const megabytes = random.pick([3, 6, 9]);
  // Pub/Sub counts each rejected push, so a much larger backlog would use up its 20 deliveries.
  const keys = Math.min(random.pick([15, 30]), 180 / megabytes);
  return {
    seed,
    guarantee,
    isPushed: true,
    timeoutMs: 60_000,
    concurrency: 100,
    instances: random.pick([1, 1, 3]),
    publishIntervalMs: random.pick([100, 500]),
    megabytes,
    messages: ORDERED.includes(guarantee) ? streamsOf(keys, 4, ms) : unnumbered(50, ms),
  };
}

function drawMessages(random: Random, guarantee: Guarantee, ms: () => number): readonly Work[] {
  if (!ORDERED.includes(guarantee)) return unnumbered(random.pick([20, 100]), ms);
  const numbered = streamsOf(random.pick([1, 1, 3, 10, 20]), random.pick([4, 10, 25]), ms);
  if (random.chance(0.3))
    numbered.sort(({ key: left = '' }, { key: right = '' }) => left.localeCompare(right));
  return random.chance(0.2) ? [...numbered, ...unnumbered(20, ms)] : numbered;
}

/**
 * Returns when a scheduler without any overhead would finish. It sees the whole backlog, and gives each free slot of any
 * instance to the stream with the most messages left. Like the subscriber, it cannot predict a handler's time.
 */
export function idealMs({ messages, instances, concurrency, publishIntervalMs = 0 }: Backlog): number {
  const published = messages.map((work, index) => ({ ...work, atMs: index * publishIntervalMs }));
  const groups = Map.groupBy(published, ({ key, id }) => key ?? id);
  const streams = [...groups.values()].map((left) => ({ left, readyMs: left[0]?.atMs ?? 0 }));
  const slotsFreeMs = Array.from({ length: instances * concurrency }, () => 0);
  for (const _ of messages) {
    const freeMs = Math.min(...slotsFreeMs);
    const startOf = ({ readyMs }: { readyMs: number }): number => Math.max(readyMs, freeMs);
    const stream = streams.reduce((best, each) =>
      (startOf(each) - startOf(best) || best.left.length - each.left.length) < 0 ? each : best,
    );
    const endMs = startOf(stream) + (stream.left.shift()?.ms ?? 0);
    slotsFreeMs[slotsFreeMs.indexOf(freeMs)] = endMs;
    stream.readyMs = Math.max(endMs, stream.left[0]?.atMs ?? Infinity);
  }
  return Math.max(...slotsFreeMs);
}

/**
 * A subscriber serves streams as they arrive. If they compete for slots, a long stream can therefore be left for last.
 * Returns Graham's bound for such a scheduler, or the ideal time if the order of the streams makes no difference.
 */
export function firstComeMs(backlog: Backlog): number {
  const slots = backlog.instances * backlog.concurrency;
  const sum = (works: readonly Work[]): number => works.reduce((total, { ms }) => total + ms, 0);
  const streamsMs = [...Map.groupBy(backlog.messages, ({ key, id }) => key ?? id).values()].map(sum);
  if (streamsMs.length <= slots) return idealMs(backlog);
  return Math.max(idealMs(backlog), (sum(backlog.messages) + (slots - 1) * Math.max(...streamsMs)) / slots);
}
