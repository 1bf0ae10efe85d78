/** The options, the `EXPLORE` environment variable and the output that `explore` and `exploreOnStack` share. */
import { optionError } from '../../core/errors.ts';
import { callable, type Check, isObject, listOf, required, type Shape, integer } from '../../core/options.ts';
import { parseCase } from './case-name.ts';
import { type AppliedCalls, type Effects, isEffect } from './effect.ts';
import { type GivenMessage, messagesOf } from './messages.ts';
import { type Explored, type CaseRunner, replay, search } from './search.ts';
import type { Invariant, Scenario, Seen } from './evaluate-run.ts';

/** The argument that invariants receive, typed for these effects. */
export type SeenOf<Given extends Effects> = Seen &
  Readonly<{ effects: Readonly<Record<keyof Given, AppliedCalls>> }>;

/** The options that are the same in memory and on the local stack. */
export type SearchOptions<Given extends Effects> = Readonly<{
  /** The services that the handler calls (default: none). */
  effects?: Given;
  /** The messages to publish, in order. At least one is required. */
  messages: readonly GivenMessage[];
  /** The maximum number of faults per run: 1 (default) or 2. */
  depth?: 1 | 2;
  /** The maximum number of runs (default 2,000, minimum 2). Single faults run before pairs. */
  runs?: number;
  /** Selects the sample if there are more cases than `runs` (default 1, minimum 0). */
  seed?: number;
  /** Your own checks, by name. They run at the end of every run, in addition to the built-in invariants. */
  invariants?: Readonly<Record<string, Invariant<SeenOf<Given>>>>;
  /** Receives the summary line, or the trace of the case that `EXPLORE` names. Default: `console.log`. */
  print?: (text: string) => void;
}>;

const checkEffects: Check = (path, value) => {
  if (typeof value !== 'object' || value === null) throw optionError(path, value, 'an object of effects');
  for (const [name, entry] of Object.entries(value)) {
    if (!/^\w+$/.test(name)) throw optionError(`${path}.${name}`, name, 'a name of letters, digits and _');
    if (!isEffect(entry)) throw optionError(`${path}.${name}`, entry, 'a value returned by effect()');
  }
};

const checkInvariants: Check = (path, value) => {
  if (typeof value !== 'object' || value === null) throw optionError(path, value, 'an object of functions');
  for (const [name, entry] of Object.entries(value)) callable(`${path}.${name}`, entry);
};

const checkMessages: Check = (path, value) => {
  listOf(isObject, 'an array of messages')(path, value);
  if ((value as readonly unknown[]).length === 0) throw optionError(path, value, 'at least one message');
};

export const SEARCH_SHAPE: Shape<Required<SearchOptions<Effects>>> = {
  effects: checkEffects,
  messages: required(checkMessages),
  depth: integer(1, 2),
  runs: integer(2),
  seed: integer(0),
  invariants: checkInvariants,
  print: callable,
};

export const scenarioOf = <Given extends Effects>(
  options: SearchOptions<Given>,
  startMs: number,
): Scenario => ({
  effects: options.effects ?? {},
  messages: messagesOf(options.messages, startMs),
  invariants: (options.invariants ?? {}) as Scenario['invariants'],
});

/** Runs the case that `EXPLORE` names, or else all cases. `title` prefixes the output. */
export async function runExploration<Given extends Effects>(
  title: string,
  caseRunner: CaseRunner,
  // oxlint-disable-next-line no-console -- the summary line, for the test's own output
  { depth = 1, runs = 2_000, seed = 1, invariants = {}, print = console.log }: SearchOptions<Given>,
): Promise<Explored> {
  const requestedCase = process.env['EXPLORE'];
  if (requestedCase !== undefined && requestedCase !== '') {
    const { lines, isReached, failure } = await replay(caseRunner, parseCase('EXPLORE', requestedCase));
    if (failure !== undefined) throw failure;
    // The variable applies to every exploration in a test suite, but usually targets only one.
    if (isReached) print([`${title}: ${requestedCase}`, ...lines, 'all invariants hold'].join('\n'));
    else print(`${title}: ${requestedCase}: not every step of this case was reached`);
    return { runs: 1, cases: 1, steps: [], notes: [], repeated: [] };
  }
  const searchResult = await search(caseRunner, { depth, runs, seed });
  const { runs: runCount, cases, steps, notes, repeated } = searchResult;
  const uncheckedRepeats = Object.keys(invariants).length === 0 ? repeated : [];
  const warnings = [...notes, ...uncheckedRepeats.map((name) => `${name} can take effect twice`)]
    .map((note) => `; ${note}`)
    .join('');
  const runSummary =
    runCount < cases ? `${runCount} of ${cases} runs, sampled with seed ${seed}` : `${runCount} runs`;
  print(`${title}: ${runSummary}, ${steps.length} steps, all invariants hold${warnings}`);
  return searchResult;
}
