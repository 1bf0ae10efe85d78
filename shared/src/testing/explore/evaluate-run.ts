/**
 * Evaluates a finished run, in memory or on the local stack. It compares the run with the fault-free run and calls the
 * user's invariants.
 */
import { textOf } from '../../core/errors.ts';
import type { Message } from '../../core/message.ts';
import type { PlannedFault } from './case-name.ts';
import type { AppliedCalls, Effects, EffectState } from './effect.ts';
import { compareWithBaseline, type WorkByMessage } from './run-comparison.ts';
import { originalIndicesOf } from './messages.ts';
import type { MessageOutcome, RunObserver, PublishedMessage } from './observed.ts';
import { jsonOf } from './format-value.ts';
import type { TraceLine, Step, Violation, RunState } from './world.ts';

/** The result of a run, which your invariants receive. */
export type Seen = Readonly<{
  effects: Readonly<Record<string, AppliedCalls>>;
  /** Every message that was published, including duplicates. */
  published: readonly PublishedMessage[];
  deadLetters: readonly PublishedMessage[];
  /**
   * Each message's outcome, such as `ack handled`, `dead letter CODE`, `dead job CODE` or `saga completed`. An
   * unfinished message has undefined.
   */
  outcomes: readonly MessageOutcome[];
  /** The committed documents, by ID. It is empty if the stage has no transactions. */
  documents: Readonly<Record<string, unknown>>;
}>;

/** A check that runs at the end of each run. It fails if it returns false, throws or rejects. */
export type Invariant<Sight extends Seen = Seen> = (
  invariantInput: Sight,
) => boolean | void | Promise<boolean | void>;

/** The inputs that all runs of one exploration share. */
export type Scenario = Readonly<{
  effects: Effects;
  messages: readonly Message[];
  invariants: Readonly<Record<string, Invariant>>;
}>;

/** `baseline` is the work of the fault-free run. It is absent for that run itself. */
export type RunOptions = Readonly<{ isTraced: boolean; baseline?: WorkByMessage }>;

export type RunResult = Readonly<{
  steps: readonly Step[];
  lines: readonly TraceLine[];
  violations: readonly Violation[];
  facts: WorkByMessage;
  unreached: readonly PlannedFault[];
  /** Returns the full text of every applied call, published message and document. Trace lines truncate these values. */
  results(): readonly string[];
  /** Returns the name of an `effect.method` that was applied twice with equal arguments, if there is one. */
  repeated(): string | undefined;
  sharedKeys: EffectState['sharedKeys'];
}>;

type FinishedRun = Readonly<{
  world: RunState;
  observed: RunObserver;
  services: ReadonlyMap<string, EffectState>;
  documents: Seen['documents'];
  /** The initial documents. Set only if all documents in the store belong to the user. */
  before?: Seen['documents'];
}>;

export async function evaluateRun(
  { messages, invariants }: Scenario,
  { world, observed, services, documents, before }: FinishedRun,
  { baseline }: RunOptions,
): Promise<RunResult> {
  const originalIndices = originalIndicesOf(messages);
  // Changed documents are counted only if there is one distinct message. With several messages, a fault can reorder
  // them and legitimately change the writes.
  const changedCount =
    before !== undefined && originalIndices.every((index) => index === 0)
      ? Object.keys({ ...before, ...documents }).filter((id) => jsonOf(before[id]) !== jsonOf(documents[id]))
          .length
      : undefined;
  const workByMessage = observed
    .facts()
    .map((messageWork, index) =>
      index === 0 && changedCount !== undefined ? { ...messageWork, changed: changedCount } : messageWork,
    );
  if (baseline !== undefined) compareWithBaseline(world, workByMessage, baseline);
  const { published, deadLetters } = observed;
  const outcomes = originalIndices.map((index) => observed.outcomes[index]);
  const invariantInput: Seen = {
    effects: Object.fromEntries(services),
    published,
    deadLetters,
    outcomes,
    documents,
  };
  for (const [name, invariant] of Object.entries(invariants)) {
    try {
      const result = await invariant(invariantInput);
      if (result !== undefined && !result) world.broke(name, `The invariant returned ${jsonOf(result)}.`);
    } catch (error) {
      world.broke(name, textOf(error));
    }
  }
  const { steps, lines, violations } = world;
  const describeCalls = (): readonly string[] =>
    [...services].flatMap(([name, { applied }]) =>
      applied.map(({ method, args }) => `${name}.${method}(${args.map(jsonOf).join(', ')})`),
    );
  return {
    steps,
    lines,
    violations,
    facts: workByMessage,
    unreached: world.unreached(),
    sharedKeys: [...services.values()].flatMap(({ sharedKeys }) => sharedKeys),
    results: () => [
      ...describeCalls(),
      ...published.map(({ topic, data }) => `publish ${topic} ${Buffer.from(data).toString()}`),
      ...Object.entries(documents).map(([id, value]) => `document ${id} ${jsonOf(value)}`),
    ],
    repeated: () =>
      describeCalls()
        .find((call, index, all) => all.indexOf(call) < index)
        ?.split('(')[0],
  };
}
