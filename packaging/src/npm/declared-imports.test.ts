import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { assertImportsDeclared } from './declared-imports.ts';

test('assertImportsDeclared rejects an import that is not a dependency, a peer or a packed file', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'declared-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const code = "import 'node:fs'; import './b.js'; import '@a/b/c'; export const load = () => import('pg');";
  writeFileSync(join(folder, 'a.js'), code);
  const bare = { name: 'mine', version: '1.0.0' };
  await assert.rejects(assertImportsDeclared(folder, { ...bare, devDependencies: { pg: '*' } }, ['a.js']), {
    message:
      /are not packed:\n {2}a\.js imports \.\/b\.js\n {2}a\.js imports @a\/b\/c\n {2}a\.js imports pg$/,
  });
  const declared = { ...bare, dependencies: { '@a/b': '*' }, peerDependencies: { pg: '*' } };
  writeFileSync(join(folder, 'b.js'), '');
  await assert.rejects(assertImportsDeclared(folder, declared, ['a.js']), /a\.js imports \.\/b\.js$/);
  await assertImportsDeclared(folder, declared, ['a.js', 'b.js', 'README.md']);
});
