import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { byDepth, SEED } from '#shared/fixtures/depth.ts';
import { violations } from './recurring-model.ts';
import { identicalScenarios, runScenario, scenarios } from './recurring-programs.ts';

const RUNS = byDepth(60, 3_000);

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
    { numRuns: RUNS, seed: SEED },
  );
  t.diagnostic(JSON.stringify(totals));
  assert.ok(totals.crashes > 0 && totals.publishes > RUNS);
});

test('the same holds if identical messages keep the task of their schedule', async (t) => {
  let keptTasks = 0;
  await fc.assert(
    fc.asyncProperty(identicalScenarios, async (scenario) => {
      const history = await runScenario({}, scenario);
      assert.deepEqual(violations(history, scenario), [], JSON.stringify(history));
      keptTasks += history.keptTasks;
    }),
    { numRuns: RUNS, seed: SEED },
  );
  t.diagnostic(`${keptTasks} messages kept a task`);
  assert.ok(keptTasks > RUNS / 10, 'the scenarios must reach the kept task');
});
