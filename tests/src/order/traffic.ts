/**
 * Generates a simulation's published messages: out of order, duplicated, with conflicting content, from a reset
 * counter, or numbered but never published.
 */
import type { Message } from '#shared/core/message.ts';
import type { Random } from '#shared/testing/engine/random.ts';

export type Sent = Readonly<{
  id: string;
  key: string;
  number: number;
  content: string;
  epoch: string | undefined;
  /** The default is the content, so messages with the same content are copies. */
  dedupId?: string;
}>;

type Fate = 'permanent' | 'retry' | 'kills';

export type Traffic = Readonly<{
  sent: readonly Sent[];
  /** Messages that got a sequence number but were never published. They can only be recovered from an outbox. */
  dropped: readonly Sent[];
  /** Maps a message's content to the number of times that its handler will still fail before it succeeds. */
  failuresLeft: Map<string, number>;
  /**
   * The messages that always fail, keyed by content. The handler returns a dead letter, returns retry or crashes the
   * process.
   */
  fatal: Map<string, Fate>;
}>;

export type TrafficPlan = Readonly<{
  keys: number;
  numbers: number;
  /**
   * The fraction of sequence numbers that are duplicated. The next four fields are also fractions of all sequence
   * numbers.
   */
  duplicates: number;
  conflicts: number;
  failing: number;
  fatal: number;
  dropped: number;
  /** The fraction of keys whose counter restarts at 1 with a new epoch. */
  resets: number;
}>;

export const keysOf = (plan: Pick<TrafficPlan, 'keys'>): readonly string[] =>
  Array.from({ length: plan.keys }, (_, index) => `key${index + 1}`);

export function traffic(plan: TrafficPlan, random: Random): Traffic {
  const sent: Sent[] = [];
  const dropped: Sent[] = [];
  const failuresLeft = new Map<string, number>();
  const fatal = new Map<string, Fate>();
  for (const key of keysOf(plan)) {
    const resets = random.chance(plan.resets);
    for (const epoch of resets ? ['a', 'b'] : [undefined]) {
      for (let number = 1; number <= plan.numbers; number += 1) {
        const name = `${key}#${number}`;
        const tag = epoch === undefined ? '' : `#${epoch}`;
        const one = (content: string): Sent => {
          return { id: `m${sent.length + dropped.length}`, key, number, content, epoch };
        };
        if (random.chance(plan.dropped)) {
          dropped.push(one(`${name}${tag}`));
          continue;
        }
        sent.push(one(`${name}${tag}`));
        while (random.chance(plan.duplicates)) sent.push(one(`${name}${tag}`));
        if (random.chance(plan.conflicts)) sent.push(one(`${name}#other${tag}`));
        if (random.chance(plan.failing)) failuresLeft.set(`${name}${tag}`, 1 + random.upTo(5));
        if (random.chance(plan.fatal))
          fatal.set(`${name}${tag}`, random.pick<Fate>(['permanent', 'retry', 'kills']));
      }
    }
  }
  return { sent, dropped, failuresLeft, fatal };
}

/** Returns three messages for an old number: a copy, a new message with the same content, and one with other content. */
export const echoesOf = (original: Sent): readonly Sent[] => [
  { ...original, id: `${original.id}-copy` },
  { ...original, id: `${original.id}-same-content`, dedupId: 'restarted' },
  {
    ...original,
    id: `${original.id}-same-id`,
    content: `${original.content}#new`,
    dedupId: original.content,
  },
];

export const messageOf = (sent: Sent): Message => ({
  id: sent.id,
  data: Buffer.from(sent.content),
  attributes: {
    dedupId: sent.dedupId ?? sent.content,
    sequence: String(sent.number),
    sequenceKey: sent.key,
    ...(sent.epoch !== undefined && { sequenceEpoch: sent.epoch }),
  },
  publishTime: new Date(0),
});
