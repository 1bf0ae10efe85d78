/**
 * Chooses the cases and their order: no fault, then single faults, then pairs. The first failure therefore has the
 * fewest faults. If there are more cases than runs, a seed selects a sample.
 */
import type { Message } from '../../core/message.ts';
import { randomFrom } from '../engine/random.ts';
import { FAULT_KINDS, type PlannedFault } from './case-name.ts';
import {
  invariantBrokenError,
  findNondeterminism,
  type ExploreError,
  notRepeatableError,
  formatTrace,
} from './failure.ts';
import type { RunResult, RunOptions } from './evaluate-run.ts';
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

type FaultCase = readonly PlannedFault[];

/** Runs cases, either in memory or on the local stack. */
export type CaseRunner = Readonly<{
  messages: readonly Message[];
  /** Whether two runs of one case are identical. If so, a case runs with tracing only after it has failed. */
  isDeterministic: boolean;
  /** The order of single faults. `by fault` runs crashes first, because their traces are the easiest to read. */
  order: 'by fault' | 'by step';
  play(faults: FaultCase, options: RunOptions): Promise<RunResult>;
}>;

/** Runs the cases. Throws ExploreError at the first one that violates an invariant. */
export async function search(caseRunner: CaseRunner, { depth, runs, seed }: Limits): Promise<Explored> {
  const { messages, isDeterministic } = caseRunner;
  const faultFreeRun = await caseRunner.play([], { isTraced: true });
  if (isDeterministic) await assertDeterministic(caseRunner, faultFreeRun);
  const baseline = faultFreeRun.facts;
  let runCount = 0;
  const checkCase = async (faults: FaultCase, totalRuns: number): Promise<RunResult> => {
    runCount += 1;
    const runResult =
      faults.length === 0
        ? faultFreeRun
        : await caseRunner.play(faults, { isTraced: !isDeterministic, baseline });
    if (runResult.violations.length === 0) return runResult;
    const tracedResult = isDeterministic
      ? await caseRunner.play(faults, { isTraced: true, baseline })
      : runResult;
    const [violation] = tracedResult.violations;
    if (violation === undefined) throw notRepeatableError(faults);
    throw invariantBrokenError({
      faults,
      violation,
      played: tracedResult,
      messages,
      place: `run ${runCount} of ${totalRuns}`,
    });
  };

  const stepGroups =
    caseRunner.order === 'by step' ? faultFreeRun.steps.map((step) => [step]) : [faultFreeRun.steps];
  const singleFaultCases = stepGroups.flatMap(faultsAt).map((fault): FaultCase => [fault]);
  const sampledSingleFaultCases = sampleCases(singleFaultCases, runs - 1, seed);
  await checkCase([], 1 + sampledSingleFaultCases.length);
  const twoFaultCases: FaultCase[] = [];
  const repeatedMethods = new Set<string | undefined>();
  for (const singleFaultCase of sampledSingleFaultCases) {
    const runResult = await checkCase(singleFaultCase, 1 + sampledSingleFaultCases.length);
    repeatedMethods.add(runResult.repeated());
    if (depth === 2) twoFaultCases.push(...pairsStartingWith(singleFaultCase, runResult.steps));
  }
  const sampledTwoFaultCases = sampleCases(twoFaultCases, runs - runCount, seed);
  const total = runCount + sampledTwoFaultCases.length;
  for (const pair of sampledTwoFaultCases) await checkCase(pair, total);
  const steps = faultFreeRun.steps.filter(({ kind }) => kind !== 'message').map(({ id }) => id);
  return {
    runs: runCount,
    cases: 1 + singleFaultCases.length + twoFaultCases.length,
    steps,
    notes: warningsFor(faultFreeRun),
    repeated: [...repeatedMethods].filter((name) => name !== undefined),
  };
}

/** Warns about work that even the fault-free run skips, because comparing runs cannot detect it. */
function warningsFor({ facts, sharedKeys }: RunResult): readonly string[] {
  const failedCount = facts.filter(({ isGivenUp }) => isGivenUp).length;
  return [
    ...(failedCount === 0 ? [] : [`messages given up even without a fault: ${failedCount}`]),
    ...new Set(
      sharedKeys.map((name) => `${name} ignored a call that reused another message’s idempotency key`),
    ),
  ];
}

/** Runs one case and returns its trace. */
export async function replay(
  caseRunner: CaseRunner,
  faults: FaultCase,
): Promise<Readonly<{ lines: readonly string[]; isReached: boolean; failure?: ExploreError }>> {
  const { messages } = caseRunner;
  const faultFreeRun = await caseRunner.play([], { isTraced: true });
  const runResult =
    faults.length === 0
      ? faultFreeRun
      : await caseRunner.play(faults, { isTraced: true, baseline: faultFreeRun.facts });
  const lines = formatTrace(runResult.lines, messages);
  const isReached = runResult.unreached.length === 0;
  const [violation] = runResult.violations;
  if (violation === undefined) return { lines, isReached };
  return {
    lines,
    isReached,
    failure: invariantBrokenError({ faults, violation, played: runResult, messages, place: 'one run' }),
  };
}

async function assertDeterministic(caseRunner: CaseRunner, faultFreeRun: RunResult): Promise<void> {
  // Let real time pass, so that a handler that reads the system clock gets a different value. This avoids timers
  // because a test may have faked them.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
  const nondeterminismError = findNondeterminism(faultFreeRun, await caseRunner.play([], { isTraced: true }));
  if (nondeterminismError !== undefined) throw nondeterminismError;
}

/** Returns every possible fault at these steps, sorted by fault kind and then by step. */
const faultsAt = (steps: readonly Step[]): readonly PlannedFault[] =>
  FAULT_KINDS.flatMap((kind) =>
    steps.filter((step) => step.faults.includes(kind)).map(({ id }) => ({ step: id, kind })),
  );

/** Pairs the fault with each fault that can occur later in the resulting run. */
function pairsStartingWith(singleFaultCase: FaultCase, steps: readonly Step[]): readonly FaultCase[] {
  const faultIndex = steps.findIndex(({ id }) => id === singleFaultCase[0]?.step);
  return faultsAt(steps.slice(faultIndex + 1)).map((secondFault) => [...singleFaultCase, secondFault]);
}

/** Returns a random sample of at most `runs` cases, in their original order. */
function sampleCases(cases: readonly FaultCase[], runs: number, seed: number): readonly FaultCase[] {
  if (cases.length <= runs) return cases;
  const random = randomFrom(seed);
  const indices = Array.from(cases.keys());
  // A partial Fisher–Yates shuffle of the first `runs` positions: https://en.wikipedia.org/wiki/Fisher–Yates_shuffle
  for (let index = 0; index < runs; index += 1) {
    const otherIndex = index + random.upTo(indices.length - index);
    [indices[index], indices[otherIndex]] = [indices[otherIndex] as number, indices[index] as number];
  }
  return indices
    .slice(0, runs)
    .toSorted((left, otherIndex) => left - otherIndex)
    .map((index) => cases[index] as FaultCase);
}
