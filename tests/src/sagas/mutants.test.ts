/**
 * Each mutant breaks the promise that it is known to break, in the same programs in which sagas as they are break none
 * (programs.test.ts).
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { forgetful, mutants } from './mutants.ts';
import { firstBroken, PROGRAMS } from './proof.ts';

// The stack traces of planted faults took a sixth of the time.
Error.stackTraceLimit = 0;
// Before the first test: from then on node:test follows every promise, which takes longer than the programs.
const found = [];
for (const mutant of [...mutants, forgetful]) found.push({ ...mutant, program: await firstBroken(mutant) });

for (const { name, breaks, program } of found) {
  test(`the mutant is caught: ${name} breaks "${breaks}"`, (t) => {
    assert.ok(program !== undefined, `not in ${PROGRAMS.numRuns} programs`);
    t.diagnostic(`by program ${program}`);
  });
}
