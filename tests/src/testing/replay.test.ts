/** Tests the test kit's output as a user sees it, by running example tests in a child process. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const FILE = fileURLToPath(new URL('child/charges-once.ts', import.meta.url));

/** Runs the child process, and returns its output and whether its test passed. */
const run = (variables: Readonly<Record<string, string>> = {}, program = ['--test-reporter=spec', FILE]) =>
  new Promise<Readonly<{ passed: boolean; text: string }>>((resolve) => {
    const { NODE_TEST_CONTEXT: _of, EXPLORE: _asked, ...environment } = process.env;
    const options = { env: { ...environment, ...variables } };
    const args = ['--conditions=source', ...program];
    execFile(process.execPath, args, options, (error, stdout, stderr) =>
      resolve({ passed: error === null, text: stdout + stderr }),
    );
  });

/** Extracts the trace lines of a run, without the test runner's indentation. */
const linesOf = (text: string): readonly string[] =>
  text
    .split('\n')
    .filter((line) => /^ *\d+\.\d{3} {2}\w/.test(line))
    .map((line) => line.trim());

test('a failing explore() prints the same trace on every run, and the EXPLORE variable replays it', async () => {
  const [first, second, again] = await Promise.all([
    run(),
    run(),
    run({ EXPLORE: 'once/complete#1=crash-before' }),
  ]);
  assert.deepEqual([first.passed, second.passed, again.passed], [false, false, false]);
  assert.match(
    first.text,
    /Invariant "mailed" failed with 1 fault: once\/complete#1=crash-before {3}\(run 5 of 32\)/,
  );
  assert.match(
    again.text,
    /Invariant "mailed" failed with 1 fault: once\/complete#1=crash-before {3}\(one run\)/,
  );
  const lines = new Set(linesOf(first.text));
  assert.equal(lines.size, 11, first.text);
  assert.deepEqual(new Set(linesOf(second.text)), lines);
  assert.deepEqual(new Set(linesOf(again.text)), lines);
});

test('explore() prints one summary line if all invariants hold', async () => {
  const { passed, text } = await run({ MAIL: 'not looked at' });
  assert.ok(passed, text);
  const [said] = text.split('\n');
  assert.equal(said, 'explore once: 32 runs, 5 steps, all invariants hold');
});

test('under vitest, explore() prints one line on success and the trace if an expect fails', async () => {
  const vitest = fileURLToPath(new URL('vitest.mjs', import.meta.resolve('vitest/package.json')));
  const root = fileURLToPath(new URL('child', import.meta.url));
  const { text } = await run({ NO_COLOR: '1' }, [vitest, 'run', '--root', root, '--reporter=default']);
  assert.match(text, /1 failed \| 1 passed/);
  assert.match(text, /^explore once: 25 runs, 4 steps, all invariants hold$/m);
  assert.match(text, /once\/complete#1=crash-before[^]*← second[^]*to have a length of 1 but got 2/);
});
