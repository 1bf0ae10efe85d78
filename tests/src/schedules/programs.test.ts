import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { expected, violations } from './model.ts';
import { calmPrograms, programs } from './programs.ts';
import { runProgram } from './run-program.ts';

/** The number of random scenarios with faults. A quarter as many run without faults. */
const RUNS = byDepth(300, 3_000);

test('without faults, schedules are delivered on time as the reference model predicts', async () => {
  await fc.assert(
    fc.asyncProperty(calmPrograms, async (program) => {
      const { publishes } = await runProgram({}, program);
      assert.deepEqual(publishes, expected(program));
    }),
    { numRuns: Math.ceil(RUNS / 4), seed: SEED },
  );
});

test("under random faults, a key's latest schedule is delivered, and never early or after a cancel", async () => {
  await fc.assert(
    fc.asyncProperty(programs, async (program) => {
      const history = await runProgram({}, program);
      assert.deepEqual(violations(history, program), [], JSON.stringify(history));
    }),
    { numRuns: RUNS, seed: SEED },
  );
});

test('under random faults, the schedule invariants hold for messages that are too large for a task', async () => {
  await fc.assert(
    fc.asyncProperty(programs, async (program) => {
      const history = await runProgram({ isLarge: true }, program);
      assert.deepEqual(violations(history, program), [], JSON.stringify(history));
    }),
    { numRuns: Math.ceil(RUNS / 5), seed: SEED },
  );
});
