/**
 * Checks the saga invariants in random scenarios, and finds the first scenario in which a mutant breaks an invariant.
 */
import fc from 'fast-check';
import { asThread, type Runs, search, type Searched, searchInThreads } from '../engine/search.ts';
import type { Mutant } from './mutants.ts';
import { deathSites, playSagas, type Way } from './play.ts';
import { calm, type SagaSchedule, schedulesOf } from './program.ts';
import type { Violation } from './invariants.ts';

/** The runs to perform. With `forgets`, step records are lost. */
export type Task = Runs & Readonly<{ forgets?: true }>;

/** The default seed and number of scenarios. The seed is fixed, so that crash counts are reproducible. */
export const PROGRAMS: Runs = { seed: 20_260_101, numRuns: 300 };

export const proveSagas = (task: Task): Promise<Searched> => searchInThreads(import.meta.url, task);

const schedules = schedulesOf(deathSites.length);

await asThread<Task>(({ forgets, ...runs }) => {
  if (forgets) return search(schedules.map(calm), (schedule) => forgetting(schedule, { forgets }), runs);
  return search(schedules, (schedule, died) => playSagas(schedule, died), runs);
});

/**
 * Returns the number of the first scenario in which the mutant breaks its invariant. It uses the same scenarios as
 * `proveSagas(PROGRAMS)`, alternating between those of its two threads. A failing scenario is not shrunk.
 */
export async function firstBroken({ breaks, way }: Mutant): Promise<number | undefined> {
  const { seed, numRuns } = PROGRAMS;
  const drawn = way.forgets ? schedules.map(calm) : schedules;
  const halves = [seed, seed + 1].map((seed) => fc.sample(drawn, { seed, numRuns: numRuns / 2 }));
  for (let index = 0; index < numRuns; index += 1) {
    const schedule = halves[index % 2]?.shift();
    if (schedule === undefined) break;
    const violations = await (way.forgets ? forgetting(schedule, way) : playSagas(schedule, () => {}, way));
    if (violations.some(({ invariant }) => invariant === breaks)) return index + 1;
  }
  return undefined;
}

/**
 * Runs a scenario that loses step records. It only checks that a saga that ends has the right result, because such a
 * saga may also stay parked forever.
 */
async function forgetting(schedule: SagaSchedule, way: Way): Promise<readonly Violation[]> {
  const violations = await playSagas(schedule, () => {}, way);
  return violations.filter(({ invariant }) => invariant === 'all or nothing');
}
