/**
 * Registers mutation tests. Each mutant (a deliberately broken implementation) must violate its expected invariant in
 * some random fault schedule. The real implementation must violate none in the same schedules.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import type { Runs } from './search.ts';

export type Property<Way, Schedule, Invariant extends string> = Readonly<{
  asBuilt: Way;
  mutants: readonly Readonly<{ name: string; breaks: Invariant; way: Way }>[];
  schedules: fc.Arbitrary<Schedule>;
  play(way: Way, schedule: Schedule): Promise<readonly Readonly<{ invariant: Invariant }>[]>;
}>;

/** The default seed and number of random schedules. Each mutant must violate its invariant in at least one of them. */
const SCHEDULES: Runs = { seed: 20_260_101, numRuns: 250 };

export function catchMutants<Way, Schedule, Invariant extends string>(
  property: Property<Way, Schedule, Invariant>,
  runs: Runs = SCHEDULES,
): void {
  const { asBuilt, mutants, schedules, play } = property;

  /**
   * Runs the schedules against one implementation, and counts how many violate each invariant. Stops at the first
   * violation of the invariant `sought`.
   */
  const broken = async (way: Way, sought?: Invariant) => {
    const counts = new Map<Invariant, number>();
    let played = 0;
    for (const schedule of fc.sample(schedules, runs)) {
      played += 1;
      const violations = await play(way, schedule);
      for (const invariant of new Set(violations.map((violation) => violation.invariant)))
        counts.set(invariant, (counts.get(invariant) ?? 0) + 1);
      if (sought !== undefined && counts.has(sought)) break;
    }
    return { counts, played };
  };

  for (const { name, breaks, way } of mutants) {
    void test(`random fault schedules show that the mutant "${name}" breaks the invariant "${breaks}"`, async (t) => {
      const { counts, played } = await broken(way, breaks);
      t.diagnostic(
        `${name}: "${breaks}" broken by schedule ${played}; ${JSON.stringify(Object.fromEntries(counts))}`,
      );
      assert.ok(counts.has(breaks), `not in ${played} schedules; broken: ${JSON.stringify([...counts])}`);
    });
  }

  void test('the real implementation breaks no invariant in the schedules that detect the mutants', async () => {
    assert.deepEqual([...(await broken(asBuilt)).counts], []);
  });
}
