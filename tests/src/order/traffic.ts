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
}>;

type Fate = 'permanent' | 'retry' | 'kills';

export type Traffic = Readonly<{
  sent: readonly Sent[];
  /** Messages that got a sequence number but were never published. At most an outbox has them. */
  dropped: readonly Sent[];
  /** The remaining failures of each content before it succeeds. */
  failuresLeft: Map<string, number>;
  /** The contents that always fail, by returning a dead letter, returning retry or crashing the process. */
  fatal: Map<string, Fate>;
}>;

export type TrafficPlan = Readonly<{
  keys: number;
  numbers: number;
  /** This field and the next four are fractions of all sequence numbers. */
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

export const messageOf = (sent: Sent): Message => ({
  id: sent.id,
  data: Buffer.from(sent.content),
  attributes: {
    // Every copy of a content has the same dedupId.
    dedupId: sent.content,
    sequence: String(sent.number),
    sequenceKey: sent.key,
    ...(sent.epoch !== undefined && { sequenceEpoch: sent.epoch }),
  },
  publishTime: new Date(0),
});
