/**
 * Chooses the cases and their order: no fault, then single faults, then pairs. The first failure therefore has the
 * fewest faults. If there are more cases than runs, a seed selects a sample.
 */
import type { Message } from '../../core/message.ts';
import { randomFrom } from '../engine/random.ts';
import { FAULT_KINDS, type PlannedFault } from './case-name.ts';
import { broken, differing, type ExploreError, notRepeatable, traceOf } from './failure.ts';
import type { Played, RunOptions } from './verdict.ts';
import type { Step } from './world.ts';

/** The summary of a successful exploration. */
export type Explored = Readonly<{
  /** The number of cases that ran. */
  runs: number;
  /** The number of cases found with at most `depth` faults. */
  cases: number;
  /** The steps of the fault-free run, in order, for example `once/claim#1`. */
  steps: readonly string[];
  /** Warnings about behavior that violates no invariant but may be a mistake. They are also printed in the summary. */
  notes: readonly string[];
  /** Each `effect.method` that a single fault applied twice with equal arguments. */
  repeated: readonly string[];
}>;

export type Limits = Readonly<{ depth: 1 | 2; runs: number; seed: number }>;

type Case = readonly PlannedFault[];

/** Where cases are played: in memory, or on the local stack. */
export type Level = Readonly<{
  messages: readonly Message[];
  /** Whether two runs of one case are equal. Then only a case that has failed is played with a trace. */
  isDeterministic: boolean;
  /** The order of single faults. By fault, crashes come first: their traces are the easiest to read. */
  order: 'by fault' | 'by step';
  play(faults: Case, options: RunOptions): Promise<Played>;
}>;

/** Runs the cases. Throws ExploreError at the first one that violates an invariant. */
export async function search(level: Level, { depth, runs, seed }: Limits): Promise<Explored> {
  const { messages, isDeterministic } = level;
  const first = await level.play([], { isTraced: true });
  if (isDeterministic) await assertRepeats(level, first);
  const baseline = first.facts;
  let played = 0;
  const check = async (faults: Case, total: number): Promise<Played> => {
    played += 1;
    const run =
      faults.length === 0 ? first : await level.play(faults, { isTraced: !isDeterministic, baseline });
    if (run.violations.length === 0) return run;
    const traced = isDeterministic ? await level.play(faults, { isTraced: true, baseline }) : run;
    const [violation] = traced.violations;
    if (violation === undefined) throw notRepeatable(faults);
    throw broken({ faults, violation, played: traced, messages, place: `run ${played} of ${total}` });
  };

  const groups = level.order === 'by step' ? first.steps.map((step) => [step]) : [first.steps];
  const singles = groups.flatMap(faultsAt).map((fault): Case => [fault]);
  const chosen = draw(singles, runs - 1, seed);
  await check([], 1 + chosen.length);
  const pairs: Case[] = [];
  const repeated = new Set<string | undefined>();
  for (const single of chosen) {
    const run = await check(single, 1 + chosen.length);
    repeated.add(run.repeated());
    if (depth === 2) pairs.push(...followedBy(single, run.steps));
  }
  const drawn = draw(pairs, runs - played, seed);
  const total = played + drawn.length;
  for (const pair of drawn) await check(pair, total);
  const steps = first.steps.filter(({ kind }) => kind !== 'message').map(({ id }) => id);
  return {
    runs: played,
    cases: 1 + singles.length + pairs.length,
    steps,
    notes: notesOn(first),
    repeated: [...repeated].filter((name) => name !== undefined),
  };
}

/** Warns about work that even the fault-free run skips, because comparing runs cannot detect it. */
function notesOn({ facts, sharedKeys }: Played): readonly string[] {
  const givenUp = facts.filter(({ isGivenUp }) => isGivenUp).length;
  return [
    ...(givenUp === 0 ? [] : [`messages given up even without a fault: ${givenUp}`]),
    ...new Set(
      sharedKeys.map((name) => `${name} ignored a call that reused another message’s idempotency key`),
    ),
  ];
}

/** Runs one case and returns its trace. */
export async function replay(
  level: Level,
  faults: Case,
): Promise<Readonly<{ lines: readonly string[]; isReached: boolean; failure?: ExploreError }>> {
  const { messages } = level;
  const first = await level.play([], { isTraced: true });
  const played =
    faults.length === 0 ? first : await level.play(faults, { isTraced: true, baseline: first.facts });
  const lines = traceOf(played.lines, messages);
  const isReached = played.unreached.length === 0;
  const [violation] = played.violations;
  if (violation === undefined) return { lines, isReached };
  return { lines, isReached, failure: broken({ faults, violation, played, messages, place: 'one run' }) };
}

async function assertRepeats(level: Level, first: Played): Promise<void> {
  // Let real time pass, so that a handler that reads the system clock gets a different value. This avoids timers
  // because a test may have faked them.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
  const difference = differing(first, await level.play([], { isTraced: true }));
  if (difference !== undefined) throw difference;
}

/** Every fault at these steps, by its kind and then in the order of the steps. */
const faultsAt = (steps: readonly Step[]): readonly PlannedFault[] =>
  FAULT_KINDS.flatMap((kind) =>
    steps.filter((step) => step.faults.includes(kind)).map(({ id }) => ({ step: id, kind })),
  );

/** Pairs the fault with each fault that can occur later in the resulting run. */
function followedBy(single: Case, steps: readonly Step[]): readonly Case[] {
  const struck = steps.findIndex(({ id }) => id === single[0]?.step);
  return faultsAt(steps.slice(struck + 1)).map((second) => [...single, second]);
}

/** At most `runs` of the cases, in their order. */
function draw(cases: readonly Case[], runs: number, seed: number): readonly Case[] {
  if (cases.length <= runs) return cases;
  const random = randomFrom(seed);
  const places = Array.from(cases.keys());
  // The first places of a shuffle: https://en.wikipedia.org/wiki/Fisher–Yates_shuffle
  for (let place = 0; place < runs; place += 1) {
    const other = place + random.upTo(places.length - place);
    [places[place], places[other]] = [places[other] as number, places[place] as number];
  }
  return places
    .slice(0, runs)
    .toSorted((one, other) => one - other)
    .map((place) => cases[place] as Case);
}
