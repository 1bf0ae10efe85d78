import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join, matchesGlob } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { LANES } from './lanes.ts';
import { testFiles } from './test-files.ts';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));

test('every file pattern of a --lane test group matches at least one test file', () => {
  const files = testFiles(ROOT);
  const patterns = Object.values(LANES).flat();
  assert.deepEqual(
    patterns.filter((pattern) => !files.some((file) => matchesGlob(file, pattern))),
    [],
  );
});

test('the CI script runs every test group with --lane all', () => {
  assert.match(readFileSync(join(ROOT, '.ci/run'), 'utf8'), /^npm test -- --lane all$/m);
});
