/**
 * The end of a run, in memory and on the local stack alike: the comparison with the run without a fault, and the user's
 * own invariants.
 */
import { textOf } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import type { PlannedFault } from './case-name.ts';
import type { AppliedCalls, Effects, Service } from './effect.ts';
import { compare, type Facts } from './facts.ts';
import { originalsOf } from './messages.ts';
import type { Ended, Observed, PublishedMessage } from './observed.ts';
import { jsonOf } from './shown.ts';
import type { Line, Step, Violation, World } from './world.ts';

/** What the user's invariants see when a run is over. */
export type Seen = Readonly<{
  effects: Readonly<Record<string, AppliedCalls>>;
  /** Every publish that arrived, repeats included. */
  published: readonly PublishedMessage[];
  deadLetters: readonly PublishedMessage[];
  /** By message: `ack handled`, `dead letter CODE`, `dead job CODE`, `saga completed`; undefined where it has not ended. */
  outcomes: readonly Ended[];
  /** What is committed, by the ID of the document; empty where the stage has no transactions. */
  documents: Readonly<Record<string, unknown>>;
}>;

/** It fails by returning false, by throwing (as `assert` and `expect` do), or by rejecting. */
export type Invariant<Sight extends Seen = Seen> = (seen: Sight) => boolean | void | Promise<boolean | void>;

/** What every run of one exploration has in common. */
export type Scenario = Readonly<{
  effects: Effects;
  messages: readonly Message[];
  invariants: Readonly<Record<string, Invariant>>;
}>;

/** `baseline` is what the run without a fault did: absent for that run itself. */
export type RunOptions = Readonly<{ isTraced: boolean; baseline?: Facts }>;

export type Played = Readonly<{
  steps: readonly Step[];
  lines: readonly Line[];
  violations: readonly Violation[];
  facts: Facts;
  unreached: readonly PlannedFault[];
  /** Every applied call, message and document in full, where the lines of a trace are shortened. */
  results(): readonly string[];
  /** An `effect.method` that was applied twice with equal arguments. */
  repeated(): string | undefined;
  sharedKeys: Service['sharedKeys'];
}>;

type Finished = Readonly<{
  world: World;
  observed: Observed;
  services: ReadonlyMap<string, Service>;
  documents: Seen['documents'];
  /** The documents at the beginning, where all of them are the user's. */
  before?: Seen['documents'];
}>;

export async function judge(
  { messages, invariants }: Scenario,
  { world, observed, services, documents, before }: Finished,
  { baseline }: RunOptions,
): Promise<Played> {
  const originals = originalsOf(messages);
  // With several messages a fault may change their order, and so rightly change what is written.
  const changed =
    before !== undefined && originals.every((index) => index === 0)
      ? Object.keys({ ...before, ...documents }).filter((id) => jsonOf(before[id]) !== jsonOf(documents[id]))
          .length
      : undefined;
  const facts = observed
    .facts()
    .map((one, index) => (index === 0 && changed !== undefined ? { ...one, changed } : one));
  if (baseline !== undefined) compare(world, facts, baseline);
  const { published, deadLetters } = observed;
  const outcomes = originals.map((index) => observed.outcomes[index]);
  const seen: Seen = { effects: Object.fromEntries(services), published, deadLetters, outcomes, documents };
  for (const [name, holds] of Object.entries(invariants)) {
    try {
      const answer = await holds(seen);
      if (answer !== undefined && !answer) world.broke(name, `the invariant returned ${jsonOf(answer)}`);
    } catch (error) {
      world.broke(name, textOf(error));
    }
  }
  const { steps, lines, violations } = world;
  const calls = (): readonly string[] =>
    [...services].flatMap(([name, { applied }]) =>
      applied.map(({ method, args }) => `${name}.${method}(${args.map(jsonOf).join(', ')})`),
    );
  return {
    steps,
    lines,
    violations,
    facts,
    unreached: world.unreached(),
    sharedKeys: [...services.values()].flatMap(({ sharedKeys }) => sharedKeys),
    results: () => [
      ...calls(),
      ...published.map(({ topic, data }) => `publish ${topic} ${Buffer.from(data).toString()}`),
      ...Object.entries(documents).map(([id, value]) => `document ${id} ${jsonOf(value)}`),
    ],
    repeated: () =>
      calls()
        .find((call, index, all) => all.indexOf(call) < index)
        ?.split('(')[0],
  };
}
