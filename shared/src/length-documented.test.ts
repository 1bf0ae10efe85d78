import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';

const ROOT = join(import.meta.dirname, '../..');
/** The word limit for the README and docs/. If your change exceeds it, remove a less useful passage. */
const MAX_WORDS = 58_000;

test('the README and docs/ stay within the total word limit', () => {
  const pages = globSync(['README.md', 'docs/**/*.md'], { cwd: ROOT });
  assert.ok(pages.length > 30, 'The pages were not found.');
  const words = pages.flatMap((page) => readFileSync(join(ROOT, page), 'utf8').match(/\S+/g) ?? []).length;
  assert.ok(words <= MAX_WORDS, `The manual has ${words} words, and the limit is ${MAX_WORDS}.`);
});
