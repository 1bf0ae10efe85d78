import assert from 'node:assert/strict';
import { chmodSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { folder } from '../stack/cli-fixture.ts';
import { startPostgres } from './postgres-server.ts';

test('the server gets a locale, without which Homebrew’s build stops', async (t) => {
  const path = folder(t);
  chmodSync(path('.'), 0o755);
  writeFileSync(path('initdb'), '#!/bin/sh\n', { mode: 0o755 });
  writeFileSync(path('postgres'), '#!/bin/sh\necho "LC_ALL=$LC_ALL" >&2\nexit 1\n', { mode: 0o755 });
  const owner = { directory: folder(t)('.'), onSpawn() {} };
  await assert.rejects(startPostgres({ name: '17', folder: path('.') }, {}, owner), /: LC_ALL=C$/);
});
