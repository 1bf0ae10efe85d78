/**
 * Checks that the random schedules crashed a simulated process at every crash point, often enough to cover many states.
 */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { byDepth } from '#shared/fixtures/depth.ts';

const MIN_CRASHES: number = byDepth(1, 20);

/** Reports the number of simulated crashes at each crash point, and asserts that each has at least `MIN_CRASHES`. */
export function diedEverywhere(
  t: Pick<TestContext, 'diagnostic'>,
  deaths: readonly (readonly [place: string, count: number])[],
): void {
  for (const [place, count] of deaths) t.diagnostic(`${count} died ${place}`);
  const rare = deaths
    .filter(([, count]) => count < MIN_CRASHES)
    .map(([place, count]) => `${count} died ${place}`);
  assert.ok(deaths.length > 0, 'no place is listed');
  assert.deepEqual(rare, [], `at least ${MIN_CRASHES} processes die at each place`);
}
