/** Keeps each package's exports equal to the table in its README. A private function belongs in `public/internal/`. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { listExports } from './entry-points.ts';

/** Returns the sorted names of each entry point. A row whose first cell is empty continues the previous row. */
function documentedExports(folder: string): Record<string, string[]> {
  const readme = readFileSync(join(folder, 'README.md'), 'utf8');
  const [, table = ''] = /^\| Entry point \| Exports .*\n.*\n((?:\|.*\n)+)/m.exec(readme) ?? [];
  const documented: Record<string, string[]> = {};
  let entry = '';
  for (const row of table.trim().split('\n')) {
    const [, path = '', names = ''] = row.split('|');
    entry = /`(.+)`/.exec(path)?.[1]?.replace(/^[^/]+/, '.') ?? entry;
    const listed = [...names.matchAll(/`(\w+)`/g)].map(([, name = '']) => name);
    documented[entry] = [...(documented[entry] ?? []), ...listed].toSorted();
  }
  return documented;
}

for (const workspace of ['shared', 'emulator']) {
  test(`${workspace}/README.md lists exactly the package's entry points and exported values`, async () => {
    const folder = join(import.meta.dirname, '../..', workspace);
    const exported: Record<string, string[]> = {};
    for (const [entry, { source = '' }] of Object.entries(listExports(folder))) {
      if (entry.startsWith('./internal/')) continue;
      exported[entry] = Object.keys(await import(pathToFileURL(join(folder, source)).href)).toSorted();
    }
    assert.deepEqual(exported, documentedExports(folder));
  });
}
