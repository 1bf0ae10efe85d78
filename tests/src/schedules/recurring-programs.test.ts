import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { violations } from './recurring-model.ts';
import { runScenario, scenarios } from './recurring-programs.ts';

/** `npm test -- --lane deep` runs 3,000. */
const RUNS = Number(process.env['TEST_SCHEDULES'] ?? 60);

test('under random faults, a recurring schedule never stops, doubles, runs early or outlives a change', async (t) => {
  const totals = { changes: 0, publishes: 0, crashes: 0 };
  await fc.assert(
    fc.asyncProperty(scenarios, async (scenario) => {
      const history = await runScenario({}, scenario);
      assert.deepEqual(violations(history, scenario), [], JSON.stringify(history));
      totals.changes += history.writes.length;
      totals.publishes += history.publishes.length;
      totals.crashes += history.crashes;
    }),
    { numRuns: RUNS, seed: 20_261_227 },
  );
  t.diagnostic(JSON.stringify(totals));
  assert.ok(totals.crashes > 0 && totals.publishes > RUNS);
});
