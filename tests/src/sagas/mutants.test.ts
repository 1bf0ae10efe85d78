/**
 * Each mutant must break its expected invariant in the same random programs that the real implementation passes
 * (programs.test.ts).
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { forgetful, mutants } from './mutants.ts';
import { firstBroken, PROGRAMS } from './proof.ts';

// Stack traces of injected faults would take a sixth of the time.
Error.stackTraceLimit = 0;
// The search runs before the first test. After that, node:test tracks every promise, which takes longer than the
// programs.
const found = [];
for (const mutant of [...mutants, forgetful]) found.push({ ...mutant, program: await firstBroken(mutant) });

for (const { name, breaks, program } of found) {
  test(`random saga scenarios show that the mutant "${name}" breaks the invariant "${breaks}"`, (t) => {
    assert.ok(program !== undefined, `not in ${PROGRAMS.numRuns} programs`);
    t.diagnostic(`by program ${program}`);
  });
}
