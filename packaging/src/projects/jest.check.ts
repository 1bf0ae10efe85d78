/** Tests the Jest example, a CommonJS project with ts-jest. It needs no module mapping or transform for the library. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { installProject, run } from './project.ts';

async function countPassed(folder: string, filter: readonly string[] = []): Promise<number> {
  const output = await run(folder, 'npm', ['test', '--silent', '--', '--json', ...filter]);
  return JSON.parse(output.split('\n').find((line) => line.startsWith('{')) ?? output).numPassedTests;
}

test('Jest 30 runs tests that use the local stack and the test kit', async (t) => {
  const folder = await installProject(t, 'jest', { emulator: true });
  if (folder === undefined) return;
  await run(folder, 'npx', ['tsc', '--noEmit']);
  assert.equal(await countPassed(folder), 2);
});

test('Jest 29 on Node 22 loads the library with import()', async (t) => {
  const folder = await installProject(t, 'jest', {
    packages: ['jest@29.7.0', 'node@22.24.0'],
    emulator: true,
  });
  if (folder === undefined) return;
  assert.match(await run(folder, 'npx', ['node', '--version']), /^v22\./);
  assert.equal(await countPassed(folder, ['crashes']), 1);
});
