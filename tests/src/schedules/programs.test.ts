import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { expected, violations } from './model.ts';
import { calmPrograms, programs } from './programs.ts';
import { runProgram } from './run-program.ts';

/**
 * The number of random scenarios with faults. A quarter as many run without faults. `npm test -- --lane deep` runs
 * 3,000.
 */
const RUNS = Number(process.env['TEST_SCHEDULES'] ?? 300);

test('without faults, schedules are delivered on time as the reference model predicts', async () => {
  await fc.assert(
    fc.asyncProperty(calmPrograms, async (program) => {
      const { publishes } = await runProgram({}, program);
      assert.deepEqual(publishes, expected(program));
    }),
    { numRuns: Math.ceil(RUNS / 4) },
  );
});

test("under random faults, a key's latest schedule is delivered, and never early or after a cancel", async () => {
  await fc.assert(
    fc.asyncProperty(programs, async (program) => {
      const history = await runProgram({}, program);
      assert.deepEqual(violations(history, program), [], JSON.stringify(history));
    }),
    { numRuns: RUNS },
  );
});

test('under random faults, the schedule invariants hold for messages that are too large for a task', async () => {
  await fc.assert(
    fc.asyncProperty(programs, async (program) => {
      const history = await runProgram({ isLarge: true }, program);
      assert.deepEqual(violations(history, program), [], JSON.stringify(history));
    }),
    { numRuns: Math.ceil(RUNS / 5) },
  );
});
