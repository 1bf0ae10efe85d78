/** Compares the library's symbols with the table in docs/architecture.md. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';

const ROOT = join(import.meta.dirname, '../../..');
const SOURCES = join(ROOT, 'shared/src');

test('the table of private symbols lists each symbol of the library with its file', () => {
  const declared = globSync('**/*.ts', {
    cwd: SOURCES,
    exclude: (name) => name.endsWith('.test.ts'),
  }).flatMap((file) => {
    const source = readFileSync(join(SOURCES, file), 'utf8');
    // A symbol without a name matches too, and then differs from every row.
    const symbols = source.matchAll(/(?:const (\w+)[^=\n]*= )?\bSymbol\(/g);
    return [...symbols].map(([, name]) => `${name} ${file.replaceAll('\\', '/')}`);
  });
  const page = readFileSync(join(ROOT, 'docs/architecture.md'), 'utf8');
  const section = page.split('### Private symbols')[1]?.split('\n#')[0] ?? '';
  const listed = [...section.matchAll(/^\| `(\w+)` \|.*\| `(\S+)` \|$/gm)].map(
    ([, name, file]) => `${name} ${file}`,
  );
  assert.ok(declared.length > 0);
  assert.deepEqual(listed.toSorted(), declared.toSorted());
});
