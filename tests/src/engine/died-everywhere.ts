/**
 * Checks that the random schedules crashed a simulated process at every crash point, often enough to cover many states.
 */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';

/** The minimum number of crashes at each crash point in a long run (`--lane deep`). */
const LEAST = 20;

/**
 * Reports the number of simulated crashes at each crash point. If `isDeep` is true, it also asserts that each point has
 * at least 20.
 */
export function diedEverywhere(
  t: Pick<TestContext, 'diagnostic'>,
  deaths: readonly (readonly [place: string, count: number])[],
  isDeep: boolean,
): void {
  for (const [place, count] of deaths) t.diagnostic(`${count} died ${place}`);
  if (!isDeep) return;
  const rare = deaths.filter(([, count]) => count < LEAST).map(([place, count]) => `${count} died ${place}`);
  assert.ok(deaths.length > 0, 'no place is listed');
  assert.deepEqual(rare, [], `at least ${LEAST} processes die at each place`);
}
