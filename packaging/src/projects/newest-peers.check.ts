/** npm enforces an optional peer's range in every project that has the package, even if the toolkit never loads it. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fullOnly } from '../../../shared/src/fixtures/depth.ts';
import { type Lock, lockedVersion } from '../pruned-lock.ts';
import { installOrSkip, tarballs, temporaryFolder } from './project.ts';

test('npm adds the library to a project that has mongodb 8', fullOnly, async (t) => {
  const folder = temporaryFolder('newest-peers');
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ dependencies: { mongodb: '8.0.0' } }));
  const { library } = await tarballs();

  if (!(await installOrSkip(t, folder, [['install', '--package-lock-only', library]]))) return;

  const lock = JSON.parse(readFileSync(join(folder, 'package-lock.json'), 'utf8')) as Lock;
  assert.equal(lockedVersion(lock, 'mongodb'), '8.0.0');
});
