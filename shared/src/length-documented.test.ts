import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';

const ROOT = join(import.meta.dirname, '../..');
/** The word limit for the README and docs/. If your change exceeds it, remove a less useful passage. */
const MAX_WORDS = 58_000;

/** The word limit for the pages that a user reads to learn the toolkit. */
const MAX_GUIDE_WORDS = 25_000;
const GUIDES = [
  'README.md',
  'docs/{first-project,shop,local,deduplication,delayed-delivery,ordering,guarantees,app,services}.md',
  'docs/{policies,flow-control,transactions,sagas,jobs,testing}.md',
  'docs/recipes/*.md',
];

function assertWords(patterns: readonly string[], limit: number): void {
  const pages = globSync(patterns, { cwd: ROOT });
  assert.ok(pages.length > 20, 'The pages were not found.');
  const words = pages.flatMap((page) => readFileSync(join(ROOT, page), 'utf8').match(/\S+/g) ?? []).length;
  assert.ok(words <= limit, `The pages have ${words} words, and the limit is ${limit}.`);
}

test('the README and docs/ stay within the total word limit', () =>
  assertWords(['README.md', 'docs/**/*.md'], MAX_WORDS));

test('the README, the tutorials and the guides stay within their word limit', () =>
  assertWords(GUIDES, MAX_GUIDE_WORDS));
