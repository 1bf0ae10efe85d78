/**
 * Checks that the files named in the contributors' maps of the code exist, and that the walkthrough of an in-order
 * delivery stays short.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
/** The folders against which a partial path is resolved. */
const FOLDERS = ['', 'shared/src', 'shared/src/order', 'docs'];

const WALK = 'shared/src/order/README.md';

test('every file named in docs/architecture.md or in the walkthrough exists', async () => {
  const pages = ['docs/architecture.md', WALK].map((path) => readFile(join(ROOT, path), 'utf8'));
  const page = (await Promise.all(pages)).join('');
  const names = [...page.matchAll(/`([\w./-]+\.ts)`/g)].map(([, name = '']) => name);
  assert.ok(names.length > 40);
  assert.deepEqual(
    names.filter((name) => !FOLDERS.some((folder) => existsSync(join(ROOT, folder, name)))),
    [],
  );
});

test('the documented path of an in-order delivery has at most twelve steps in five files', async () => {
  const walk = await readFile(join(ROOT, WALK), 'utf8');
  const stops = [...walk.matchAll(/^\| (\d+) \| `([\w/-]+\.ts)`(?: `(\w+)`)?/gm)];
  assert.ok(stops.length > 0 && stops.length <= 12, `${stops.length} stops`);
  const files = new Set(stops.map(([, , file = '']) => file));
  assert.ok(files.size <= 5, [...files].join(' '));
  for (const [, stop, file = '', name] of stops) {
    const source = await readFile(join(ROOT, 'shared/src/order', file), 'utf8');
    if (name !== undefined) assert.match(source, new RegExp(`\\b${name}\\(`), `stop ${stop}`);
  }
});
