/** Checks that the rules in tests/RULES.md and the rule IDs in test titles match. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';

const ROOT = join(import.meta.dirname, '../../..');
/** The start of a title, up to its colon. It can name several rules, as in `B20 (a), B21:`. */
const TITLE_PREFIX = /\b(?:test|suite)\(\s*['"`]([A-Z]\d[^:'"`]{0,40}):/g;
const RULE_ID = /\b[A-Z]\d+[a-z]?\b/g;

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

const rulesTestedIn = (file: string): readonly string[] =>
  [...read(file).matchAll(TITLE_PREFIX)].flatMap(([, prefix = '']) => prefix.match(RULE_ID) ?? []);

const rules = [...read('tests/RULES.md').matchAll(/^\| ([A-Z]\d\w*) \|(.*)/gm)].map(
  ([, id = '', row = '']) => ({
    id,
    link: /\]\(([^)]+)\) \|$/.exec(row)?.[1],
  }),
);
const ids = rules.map(({ id }) => id);

test("every rule in tests/RULES.md links to a file that has a test with the rule's ID", () => {
  assert.ok(rules.length > 100, `found only ${rules.length} rules`);
  const untested = rules.filter(
    ({ id, link }) => link === undefined || !rulesTestedIn(join('tests', link)).includes(id),
  );
  assert.deepEqual(untested, []);
});

test('every rule ID in a test title is described exactly once in tests/RULES.md', () => {
  const files = globSync(
    ['*/src/**/*.test.ts', 'shared/src/contracts/**/*.ts', 'deploy/checks/src/**/*.test.ts'],
    { cwd: ROOT },
  );
  const tested = new Set(files.flatMap(rulesTestedIn));
  assert.deepEqual([...tested].toSorted(), ids.toSorted());
});
