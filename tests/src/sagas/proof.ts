/** Checks the saga invariants in random scenarios. */
import { asThread, type Runs, search, type Searched, searchInThreads } from '../engine/search.ts';
import { deathSites, playSagas, type Way } from './play.ts';
import { calm, type SagaSchedule, schedulesOf } from './program.ts';
import type { Violation } from './invariants.ts';

/** The runs to perform. With `forgets`, step records are lost. */
export type Task = Runs & Readonly<{ forgets?: true }>;

export const proveSagas = (task: Task): Promise<Searched> => searchInThreads(import.meta.url, task);

export const schedules = schedulesOf(deathSites.length);

await asThread<Task>(({ forgets, ...runs }) => {
  if (forgets) return search(schedules.map(calm), (schedule) => forgetting(schedule, { forgets }), runs);
  return search(schedules, (schedule, died) => playSagas(schedule, died), runs);
});

/**
 * Runs a scenario that loses step records. It only checks that a saga that ends has the right result, because such a
 * saga may also stay parked forever.
 */
export async function forgetting(schedule: SagaSchedule, way: Way): Promise<readonly Violation[]> {
  const violations = await playSagas(schedule, () => {}, way);
  return violations.filter(({ invariant }) => invariant === 'all or nothing');
}
