/**
 * Each mutant must break its expected invariant in the random scenarios that the real implementation passes in
 * programs.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { forgetful, mutants } from './mutants.ts';
import { firstBroken, PROGRAMS } from './proof.ts';

// Disables stack traces. Capturing them for injected faults would take a sixth of the run time.
Error.stackTraceLimit = 0;
// The random scenarios run before the first test starts. Inside a test, node:test tracks every promise, which takes
// longer than the scenarios themselves.
const found = [];
for (const mutant of [...mutants, forgetful]) found.push({ ...mutant, program: await firstBroken(mutant) });

for (const { name, breaks, program } of found) {
  test(`random saga scenarios show that the mutant "${name}" breaks the invariant "${breaks}"`, (t) => {
    assert.ok(program !== undefined, `not in ${PROGRAMS.numRuns} programs`);
    t.diagnostic(`by program ${program}`);
  });
}
